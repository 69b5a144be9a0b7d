# Finds the Debian box of a VM: docs/start/boxes.md. `primetime init` copies this into a project's Vagrantfile.
module Primetime
  # A sentence that vagrant ends with.
  class Problem < Vagrant::Errors::VagrantError
    def initialize(sentence)
      @sentence = sentence
      super()
    end

    def error_key
      nil
    end

    def error_message
      @sentence
    end
  end

  # The boxes of a release. Each of `folders` may have built boxes, or the address of a catalog.
  class BoxSource
    def self.given
      ENV["PRIMETIME_BOX"] unless ENV["PRIMETIME_BOX"].to_s.empty?
    end

    def self.architecture
      return Vagrant::Util::Platform.architecture if Vagrant::Util::Platform.respond_to?(:architecture)

      RbConfig::CONFIG["host_cpu"].match?(/aarch64|arm64/) ? "arm64" : "amd64"
    end

    def initialize(release, folders)
      @release = release
      @folders = folders.compact.select { |folder| File.directory?(folder) }
      @name = "primetime/debian-#{release}"
    end

    # (name, address). `public_name` is a box of HashiCorp's closed registry, which this machine may still have.
    def find(provider, public_name)
      return [BoxSource.given, nil] if BoxSource.given

      file = files("boxes/primetime-#{@release}-#{BoxSource.architecture}-#{provider}.box").first
      # Vagrant keeps a box by its name, so a newer file needs another one.
      return ["#{@name}-#{File.mtime(file).to_i}-#{File.size(file)}", file] if file

      installed = [@name, public_name].find { |name| installed?(name, provider) }
      return [installed, nil] if installed

      address = catalog
      [!address && ENV["VAGRANT_SERVER_URL"] ? public_name : @name, address]
    end

    # Whether a VM of any provider would get a box. `public_names` has one for each provider.
    def any?(public_names)
      return true if BoxSource.given || ENV["VAGRANT_SERVER_URL"]

      (%w[libvirt virtualbox vmware_desktop] | Vagrant.plugin("2").manager.providers.keys.map(&:to_s)).any? do |provider|
        name, address = find(provider, public_names[provider])
        address || installed?(name, provider)
      end
    end

    private

    def files(*names)
      @folders.product(names).map { |folder, name| File.expand_path(name, folder) }.select { |file| File.file?(file) }
    end

    def installed?(name, provider)
      folder = Vagrant.user_data_path.join("boxes")
      formats = provider == "vmware_desktop" ? %w[vmware_desktop vmware_fusion vmware_workstation] : [provider]
      folder.directory? && Vagrant::BoxCollection.new(folder).find(name, formats, ">= 0")
    end

    # The catalogs of all releases lie side by side. PowerShell's `>` and `>>` write UTF-16.
    def catalog
      files("box-catalog.txt", "vagrant/box-catalog.txt").map do |file|
        lines = File.binread(file).delete("\0").force_encoding("UTF-8").scrub("").delete("\uFEFF").split(/[\r\n]/)
        address = lines.map { |line| line.sub(/(^|\s)#.*/, "").delete('"').strip }.reject(&:empty?).last or next
        address = address.sub(/primetime-[a-z]+\.json/, "primetime-#{@release}.json")
        address.include?("://") ? address : File.expand_path(address, File.dirname(file))
      end.compact.first
    end
  end

  # Says what to do without a box, and does not ask the closed registry first.
  module ExplainMissingBox
    def handle_box(env)
      provider, vm = env[:machine].provider_name, env[:machine].config.vm
      return super if provider == :lxc # primetime builds its box

      begin
        raise Problem, "It is not on this machine." unless vm.box_url || BoxSource.given || ENV["VAGRANT_SERVER_URL"]
        if vm.box_url.to_s.include?(".json") && BoxSource.architecture == "arm64" && !Vagrant.version?(">= 2.4")
          raise Problem, "On arm64, a catalog needs Vagrant 2.4 or newer."
        end

        super
      rescue Vagrant::Errors::VagrantError => error
        box = [vm.box, *vm.box_url].join(" from ")
        raise Problem, "Vagrant cannot get the box #{box} for #{provider}. #{error.message.strip}\n\n#{box_advice(provider, vm.box)}"
      end
    end

    def box_advice(provider, name)
      last = "set PRIMETIME_BOX to the file or URL of a Debian box. See primetime's docs/start/boxes.md."
      providers = %i[libvirt virtualbox vmware_desktop]
      return "Pass --provider with one of #{providers.join(", ")}, or #{last}" unless providers.include?(provider)

      options = "--install --provider #{provider}#{" --release trixie" if name.include?("trixie")}"
      <<~TEXT
        With Docker, the demo needs no box: see primetime's docs/start/demo.md.
        For Vagrant, write the address of your team's catalog into box-catalog.txt.
        Or build a box in a clone of primetime, and for a project move the new folder boxes/ into it:
          docker run --rm -v "${PWD}:/src" -w /src debian:12 sh vagrant/build-box.sh #{options}
        Or #{last}
      TEXT
    end
  end

  # Vagrant knows a catalog only by the type application/json, which downloads of releases and many buckets lack.
  module RecognizeCatalog
    def metadata_url?(url, env)
      url.match?(/\Ahttps?:[^?]*\.json(\?|\z)/) || super
    end
  end

  Vagrant::Action::Builtin::HandleBox.prepend(ExplainMissingBox)
  Vagrant::Action::Builtin::BoxAdd.prepend(RecognizeCatalog)
end
