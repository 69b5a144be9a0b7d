"""A libcloud NodeDriver for the vagrant command line: VirtualBox, VMware, libvirt and LXC with one Vagrantfile.

driver: libcloud's verbs; commands: runs vagrant; machine_readable: parses its output; errors: typed errors; project: a
topology's folder and environment; sizes; ssh_config; containers: features that only LXC has; boxes.
declaration: the names, sizes and addresses that `vagrant/Vagrantfile` gets.
"""

from ipaddress import IPv4Network

PROVIDERS = ("lxc", "virtualbox", "vmware_desktop", "libvirt")
# The only private network that VirtualBox allows by default; the same as in vagrant/windows_reader.rb.
NETWORK = IPv4Network("192.168.56.0/24")
