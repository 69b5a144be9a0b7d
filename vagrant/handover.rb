# Passes a command of Vagrant to primetime, which runs it again with the cluster's machines, state folder and guards.
# `primetime init` copies this into a project's Vagrantfile.

require "shellwords"

module Primetime
  module Handover
    extend self

    PROVIDERS = %i[lxc virtualbox vmware_desktop libvirt].freeze
    WITHOUT_MACHINES = %w[autocomplete box cloud global-status help init list-commands login plugin version].freeze

    # Replaces this process, unless the command needs no machines. The block returns the path of primetime.
    def run(folder, variables = {})
      words = expand_alias(ARGV)
      verb = words.grep_v(/\A-/).first
      wants_help = (words.take_while { |word| word != "--" } & %w[-h --help]).any?
      return if verb.nil? || wants_help || WITHOUT_MACHINES.include?(verb)

      command = [yield, "--from-vagrant", folder, Vagrant.user_data_path.to_s, provider.to_s]
      Vagrant::Util::Env.with_original_env do
        ENV.update(variables)
        exec(*sudo, *command, *words)
      end
    end

    # The absolute path of the command on the caller's PATH, which sudo does not search; nil without one.
    def installed_program
      path = Vagrant::Util::Env.with_original_env { Vagrant::Util::Which.which("primetime") }
      File.expand_path(path) if path
    end

    def expand_alias(words)
      file = ENV["VAGRANT_ALIAS_FILE"] || Vagrant.user_data_path.join("aliases")
      at = words.index { |word| !word.start_with?("-") }
      return words if !at || Vagrant.plugin("2").manager.commands[words[at].to_sym] || !File.file?(file)

      meaning = File.read(file)[/^\s*#{Regexp.escape(words[at])}\s*=\s*(.+)/, 1] or return words
      meaning.start_with?("!") ? [] : expand_alias([*words[0...at], *meaning.shellsplit, *words[at + 1..]])
    end

    def provider
      preferred = ENV["VAGRANT_PREFERRED_PROVIDERS"].to_s.split(",").map { |name| name.strip.to_sym }
      installed = Vagrant.plugin("2").manager.providers
      ((preferred & PROVIDERS) | PROVIDERS).find { |name| installed[name]&.first&.usable?(false) } || :lxc
    end

    # sudo-rs ignores -E, so the variables to keep are named. sudo sets the others itself.
    # HOME has the cluster's secrets. It becomes root's, as for `sudo primetime`, unless root has used this one before.
    def sudo
      return [] if Process.uid.zero?

      names = ENV.keys.grep(/\A\w+\z/).grep_v(/\A(HOME|PATH|USER|LOGNAME|SUDO_\w+|LD_\w+)\z/)
      used = Dir.glob(".primetime{,/*,/*/*}", base: Dir.home).map { |name| File.lstat(File.join(Dir.home, name)) }
      names << "HOME" if used.any? { |file| file.uid.zero? }
      ["sudo", "--preserve-env=#{names.join(",")}"]
    end
  end
end
