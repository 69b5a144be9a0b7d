# Passes a project's commands to primetime if its topology has a Vagrant machine for each host: docs/hosts/local.md.
# `primetime init` copies this into a project's Vagrantfile.

module Primetime
  # It reads only the few keys that it needs, because a laptop for the demo has no primetime. primetime checks the rest.
  class ProjectMachines
    # `state` is Vagrant's folder. `source` is a clone of primetime, or the address of its repository.
    def initialize(project, state, source)
      @project, @state, @source = project, state, source
      @topology = ENV["PRIMETIME_TOPOLOGY"].to_s[/.+/] || default_topology
    end

    # Whether the commands are for the topology's machines, and not for the demo in one VM or container.
    def chosen?
      return false unless Vagrant::Util::Platform.linux? && has_vagrant_provider?
      return false if ENV["PRIMETIME_DEMO_OPTIONS"].to_s.include?("--provider")
      return true if Dir.glob("machines/default/*/id", base: @state).empty?

      warn "primetime: this is for the demo's machine. After `vagrant destroy`, commands are for the hosts of #{@topology}."
      false
    end

    def hand_over
      Handover.run(@state, "PRIMETIME_PROJECT" => @project, "PRIMETIME_TOPOLOGY" => @topology) { program }
    end

    private

    def program
      clone = File.expand_path("bin/primetime", @source)
      candidates = [Handover.installed_program, (clone if File.executable?(clone))]
      candidates.reverse! unless ENV["PRIMETIME_SOURCE"].to_s.empty?
      candidates.compact.first or abort <<~TEXT
        primetime: #{@topology} has a Vagrant machine for each host, which needs the command primetime.
        Install it, or set PRIMETIME_SOURCE to a clone. For the demo in one VM, set PRIMETIME_DEMO_OPTIONS="--provider nspawn".
      TEXT
    end

    def default_topology
      named = text_of(File.join(@project, "primetime.toml"))[/^\s*topology\s*=\s*["']([^"']+)/, 1] || "demo"
      path?(named) ? File.expand_path(named, @project) : named
    end

    # `up --provider` outranks the file, but only root can read its record.
    def has_vagrant_provider?
      file = path?(@topology) ? File.expand_path(@topology) : File.join(@project, "inventories", "#{@topology}.yml")
      value_of("provider", file).to_s.start_with?("vagrant:") ||
        File.exist?("/var/lib/primetime/#{value_of("name", file)}/vagrant.json")
    end

    # A key of the topology, or of the files that it extends.
    def value_of(key, file, children = [])
      return if file.nil? || children.include?(file)

      text = text_of(file)
      own, base = [key, "extends"].map { |name| text[/^["']?#{name}["']?\s*:\s+["']?([^\s"']+)/, 1] }
      return own if own || !base

      stem = File.join(File.dirname(file), base.sub(/\.ya?ml\z/, ""))
      value_of(key, ["#{stem}.yml", "#{stem}.yaml"].find { |path| File.file?(path) }, [*children, file])
    end

    # PowerShell writes UTF-16.
    def text_of(file)
      File.file?(file) ? File.binread(file).delete("\0").force_encoding("UTF-8").scrub("").delete("\uFEFF") : ""
    end

    def path?(named)
      named.match?(%r{/|\.ya?ml\z})
    end
  end
end
