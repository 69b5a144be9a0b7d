# The whole demo in one Debian VM, or without a box in Docker, on macOS, Windows or Linux: `vagrant up`.
# See docs/start/boxes.md. If a project's topology has a `vagrant:` provider, commands are for its hosts instead.
#
#   PRIMETIME_TOPOLOGY  a name in inventories/ (default: the project's, or demo)
#   PRIMETIME_PORT      the port of the live page (default: 8300)
#   PRIMETIME_SHARE     1, or an address of this machine: phones in its network can vote
#   PRIMETIME_SOURCE    a clone of primetime, or URL@REVISION of its repository
#   PRIMETIME_BOX       a Debian box in place of that in boxes/ or box-catalog.txt: a name, a file or a URL

require "fileutils"
require "shellwords"
require "socket"

source = __dir__
source = ENV["PRIMETIME_SOURCE"] unless ENV["PRIMETIME_SOURCE"].to_s.empty?
project = __dir__ if File.file?(File.join(__dir__, "primetime.toml"))
# A colleague has only this file beside a packaged box, so all that such a VM needs stands here, and the rest in vagrant/.
# libvirt would ignore a copy inside the box.
ready_box = File.join(__dir__, "primetime-demo.box")
ready_box = nil if project || File.directory?(File.join(__dir__, "vm")) || !File.file?(ready_box)
is_packaged = ready_box || File.basename(__FILE__) == "_Vagrantfile"
memory_mb, cpus = 6144, 2
installed = "/opt/primetime-demo/primetime/vm/provision.sh"

port = Integer(ENV.fetch("PRIMETIME_PORT", "8300"), exception: false) or abort "PRIMETIME_PORT is no number"
address = ENV["PRIMETIME_SHARE"].to_s
address = "127.0.0.1" if ["", "0"].include?(address)
# This only looks up the route, and sends nothing.
address = UDPSocket.open { |probe| probe.connect("192.0.2.1", 9) && probe.addr.last } if address == "1"
is_shared = address != "127.0.0.1"
variables = ENV.slice(*%w[PRIMETIME_TOPOLOGY PRIMETIME_DEMO_OPTIONS PRIMETIME_TIME_FACTOR PRIMETIME_PORT PRIMETIME_SHARE])
# For hints: primetime/core/messages/launcher.py. Git Bash and its like set MSYSTEM.
launcher = Vagrant::Util::Platform.windows? && !ENV["MSYSTEM"] ? "vagrant:powershell" : "vagrant"
options = ["--port", port.to_s, "--share", "0.0.0.0", "--public", "http://#{address}:#{port}"]
assignments = variables.merge("PRIMETIME_LAUNCHER" => launcher).map { |pair| pair.join("=") }
provision = ->(script) { ["env", *assignments, "sh", script, *options].shelljoin }

run = lambda do |machine, script|
  machine.communicate.sudo("sh -ec #{script.shellescape} 2>&1", error_check: false) do |_, text|
    machine.ui.detail(text.chomp, prefix: false) unless text.strip.empty?
  end.zero? or abort "primetime: this failed in the VM: see above, then run the command again"
end

# A packaged box must accept Vagrant's public key, which its first start replaces again.
restore_public_key = lambda do |machine|
  key = Vagrant.source_root.join("keys", "vagrant.pub").read
  machine.config.ssh.insert_key = false
  machine.communicate.execute("printf %s #{key.shellescape} >~/.ssh/authorized_keys && sync")
  FileUtils.rm_f(machine.data_dir.join("private_key"))
end

# Public boxes have a known password. sshd takes the first value that it reads.
refuse_passwords = <<~SCRIPT
  set -e
  printf '%s no\\n' PasswordAuthentication KbdInteractiveAuthentication >/etc/ssh/sshd_config.d/00-primetime.conf
  systemctl try-reload-or-restart ssh
SCRIPT

require_relative "vagrant/box_source" unless is_packaged
require_relative "vagrant/demo_container" unless is_packaged
require_relative "vagrant/demo_files" unless is_packaged
require_relative "vagrant/demo_vm" unless is_packaged
require_relative "vagrant/handover" unless is_packaged
require_relative "vagrant/project_machines" unless is_packaged

unless is_packaged
  state = File.expand_path(ENV["VAGRANT_DOTFILE_PATH"].to_s[/.+/] || ".vagrant", __dir__)
  machines = Primetime::ProjectMachines.new(project, state, source) if project
  if machines&.chosen?
    machines.hand_over
    return
  end
  vm = Primetime::DemoVm.new(__dir__, source, project)
  container = Primetime::DemoContainer.new(state, source, project)
  is_container = container.choose { vm.has_box? }
end

Vagrant.configure("2") do |config|
  # Vagrant keeps a box by its name, so a newer file needs another one.
  config.vm.box, config.vm.box_url = "primetime-demo-#{File.size(ready_box)}", ready_box if ready_box
  config.vm.box_check_update = false
  config.vm.synced_folder ".", "/vagrant", disabled: true

  listen = is_shared ? "0.0.0.0" : "127.0.0.1"
  config.vm.network "forwarded_port", id: "page", guest: port, host: port, host_ip: listen
  config.vm.network "forwarded_port", id: "https", guest: port + 1, host: port + 1, host_ip: listen if is_shared
  next container.configure(config, variables, launcher, options) if is_container

  config.ssh.insert_key = true # replaces the publicly known one
  config.vm.provision "shell", name: "Refuse passwords", run: "always", inline: refuse_passwords

  %w[virtualbox parallels].each do |name|
    config.vm.provider(name) { |provider| provider.memory, provider.cpus = memory_mb, cpus }
  end
  config.vm.provider "vmware_desktop" do |vmware, override|
    vmware.vmx.update("memsize" => memory_mb.to_s, "numvcpus" => cpus.to_s)
    # VMware forwards a port on all addresses of this machine, so ssh uses the VM's own address.
    override.vm.network "forwarded_port", id: "ssh", guest: 22, host: 2222, disabled: true
    vmware.ssh_info_public = true
  end
  config.vm.provider "libvirt" do |libvirt|
    libvirt.memory, libvirt.cpus = memory_mb, cpus
    libvirt.disk_driver discard: "unmap", detect_zeroes: "unmap" # the zeros of `vagrant package` need no space
  end

  if is_packaged
    config.vm.provision "shell", run: "always", inline: provision.call(installed)
  else
    vm.choose_box(config)
    config.trigger.after(:up, :reload, :provision) do |trigger|
      trigger.ruby { |_, machine| run.call(machine, vm.upload(machine, provision.call("../primetime/vm/provision.sh"))) }
    end
  end
  config.trigger.before(:package) do |trigger|
    trigger.ruby do |_, machine|
      machine.state.id == :running or abort "primetime: run `vagrant up` first, so that the VM can delete its secrets"
      run.call(machine, "sh #{installed} --clean")
      restore_public_key.call(machine)
    end
  end
end
