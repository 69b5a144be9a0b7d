# Reads the machines of a topology on Windows, where primetime does not run. It refuses what it does not implement.

require "date"
require "digest"
require "ipaddr"
require "pathname"
require "yaml"

module Primetime
  class WindowsReader
    NETWORK = "192.168.56.0/24".freeze # the only private one that VirtualBox allows by default
    RESERVED = 10 # the first addresses of a network
    GROUP_KEYS = %w[roles count memory_mb cpus cpu_weight addresses optional].freeze

    # `named` is a path, or a name in inventories/.
    def initialize(named)
      is_path = named.match?(%r{[/\\]|\.ya?ml\z})
      @file = is_path ? File.expand_path(named) : File.expand_path("../inventories/#{named}.yml", __dir__)
      refuse "no such topology: set PRIMETIME_TOPOLOGY to a name or a path" unless File.file?(@file)
      text = File.read(@file, mode: "rb:bom|utf-8").encode("UTF-8")
      @data = YAML.safe_load(text, aliases: true, permitted_classes: [Date, Time])
      check
    rescue Psych::Exception => error
      refuse error.message
    end

    def protects_data?
      @data["protect_data"]
    end

    # The same keys as primetime gives to the Vagrantfile. An optional machine is left out unless it is `existing`.
    def read(existing = [])
      network = @data["network"] || NETWORK
      machines = @data["groups"].flat_map { |name, group| machines_of(name, group) }.to_h
      machines.select! { |name, machine| machine["is_declared"] || existing.include?(name) }
      machines.each { |name, machine| machine["address"] ||= free_address(name, network, machines) }
      @data.slice("name", "image").merge("network" => network, "project" => project, "machines" => machines)
    end

    private

    def refuse(problem)
      abort "primetime: #{@file}: #{problem}"
    end

    def check
      refuse "this is no topology" unless @data.is_a?(Hash)
      refuse "extends does not work on Windows: copy the inherited keys into this file" if @data.key?("extends")
      refuse "its provider has no local hosts" unless @data["provider"].to_s.match?(/\A(nspawn\z|vagrant:)/)
      refuse "it needs name, image and groups" unless @data["name"] && @data["image"] && @data["groups"].is_a?(Hash)
      @data["groups"].each do |name, group|
        has_sizes = group.is_a?(Hash) && group.values_at("count", "memory_mb").all?(Integer)
        refuse "the group #{name} needs whole numbers for count and memory_mb" unless has_sizes
        (group.keys - GROUP_KEYS).each { |key| refuse "#{key} of the group #{name} does not work on Windows: remove it" }
      end
    end

    def machines_of(name, group)
      size = { "cpus" => nil, "cpu_weight" => 100 }.merge(group.slice("memory_mb", "cpus", "cpu_weight"))
      Array.new(group["count"]) do |index|
        ["#{name}-#{index + 1}", size.merge("address" => group.dig("addresses", index), "is_declared" => !group["optional"])]
      end
    end

    def free_address(name, network, machines)
      hosts = IPAddr.new(network).to_range.map(&:to_s)[RESERVED...-1]
      (hosts.rotate(Digest::SHA256.hexdigest(name).hex % hosts.size) - machines.values.map { |each| each["address"] }).first
    end

    def project
      return ENV["PRIMETIME_PROJECT"] unless ENV["PRIMETIME_PROJECT"].to_s.empty?

      [@file, Dir.pwd].flat_map { |path| Pathname(path).ascend.to_a }.find { |folder| folder.join("primetime.toml").file? }
    end
  end
end
