"""A network of hosts: a bridge with its own /24, its connection to the outside through this machine, and sysctls.

All names contain the network's digest. Everything is created on demand; this machine's previous settings are restored
when the last network is removed.
"""

from __future__ import annotations

import contextlib
import itertools
import json
import re
import shutil
from collections.abc import Collection, Iterator
from hashlib import sha256
from ipaddress import IPv4Network, ip_network
from pathlib import Path
from typing import Any

from primetime.core import files, notices
from primetime.core.errors import PrimetimeError
from primetime.core.filesystem import file_lock
from primetime.core.paths import RUN, STATE
from primetime.drivers.nspawn import cgroup, commands, firewalls, resolvers, ssh, state
from primetime.drivers.nspawn.resolvers import host_resolv_conf as host_resolv_conf
from primetime.drivers.nspawn.resolvers import nameservers as nameservers
from primetime.drivers.nspawn.state import Network

POOLS = (IPv4Network("10.128.0.0/10"), IPv4Network("172.16.0.0/12"), IPv4Network("192.168.0.0/16"))
FORWARDING = "net/ipv4/ip_forward"
SYSCTLS = {
    FORWARDING: 1,
    # a booted host needs about 6; with the default of 128, hosts fail from the 22nd on
    "fs/inotify/max_user_instances": 8192,
    "fs/inotify/max_user_watches": 65536,  # a host may need 100
}
HOST_NETWORK_FILE = "etc/systemd/network/10-host0.network"  # takes precedence over systemd's 80-container-host0.network
_SYSCTL_ROOT = Path("/proc/sys")
_SYSCTL_RECORD = STATE / "sysctls.json"
_GLOBAL_LOCK = RUN / ".networks"  # not a valid network name, so it is free

# MSS clamping: an uplink may have a smaller MTU than a bridge's 1500 bytes (VPN, cloud), and ICMP may be filtered.
# Metadata services use link-local addresses: a host may only reach one that this machine itself serves.
_TABLE = """
table ip {table} {{
  comment "primetime {name}"
  chain forward {{
    type filter hook forward priority filter; policy accept;
    iifname "{bridge}" ip daddr 169.254.0.0/16 drop
    iifname "{bridge}" tcp flags syn tcp option maxseg size set rt mtu
    oifname "{bridge}" tcp flags syn tcp option maxseg size set rt mtu
  }}
  chain postrouting {{
    type nat hook postrouting priority srcnat; policy accept;
    ip saddr {cidr} oifname != "{bridge}" masquerade
  }}
}}
"""


def ensure(network: Network, wanted: IPv4Network | None = None) -> IPv4Network:
    """Create the network, or missing parts of it (after a reboot, all). Its addresses never change.

    `wanted`: its addresses. PrimetimeError if the network has others, or if they are in use.
    """
    with file_lock.locked(_GLOBAL_LOCK, f"{network.name}: creating its network", state.LOCK_TIMEOUT_S):
        cidr = choose_subnet(network, wanted)
        network.close_to_others()
        if network.cidr() is None:
            network.remember(cidr)
        network.nodes.mkdir(exist_ok=True)
        network.run.mkdir(parents=True, exist_ok=True)
        ssh.make_network_key(network)
        raise_sysctls()
        _make_bridge(network, cidr)
        _make_table(network, cidr)
        firewalls.open_for(network)
        resolvers.refresh(network)
    return cidr


def choose_subnet(network: Network, wanted: IPv4Network | None = None, *, by_hypervisor: bool = False) -> IPv4Network:
    """The addresses that the network has or would get now. PrimetimeError if they are in use, or none are free.

    With `by_hypervisor`, a link with exactly the `wanted` addresses counts as the hypervisor's own.
    """
    made = network.cidr()
    if made and wanted and made != wanted:
        raise PrimetimeError(
            f"{network.name} has the network {made}, not {wanted}", hint="remove it with down, then create it again"
        )
    if made and bridge_exists(network):
        if diverted := _diverting_route(network, made):
            raise PrimetimeError(
                f"{network.name}: {diverted}",
                hint="stop the program that added this route (a VPN?), or remove the route",
            )
        return made
    in_use = _in_use(without=network.bridge)
    if by_hypervisor and wanted and wanted in in_use:
        in_use = [net for net in in_use if not net.subnet_of(wanted)]
    taken = [*in_use, *_of_others(network)]
    cidr = made or wanted or choose(network.name, taken)
    overlapping = [str(net) for net in taken if net.overlaps(cidr)]
    if overlapping:
        way_out = "destroy the network and create it again" if made else "declare another network"
        raise PrimetimeError(
            f"{network.name}: its addresses {cidr} overlap with {', '.join(overlapping)}",
            hint=f"free them, or {way_out}",
        )
    return cidr


def free_subnet(name: str) -> IPv4Network:
    """A /24 that neither this machine nor one of our networks uses."""
    ours = (Network(recorded).cidr() for recorded in state.recorded())
    return choose(name, [*_in_use(without=""), *filter(None, ours)])


def _diverting_route(network: Network, cidr: IPv4Network) -> str:
    """The route by which this machine would send packets for hosts elsewhere; empty if all reach the bridge."""
    routes = json.loads(commands.run("ip", "-j", "-4", "route", "show", "table", "all") or "[]")
    for route in parse_diverting(routes, cidr, network.bridge):
        inside = IPv4Network(route["dst"], strict=False)
        [taken] = json.loads(commands.run("ip", "-j", "route", "get", str(inside[inside.num_addresses // 2])))
        if taken.get("dev") != network.bridge:  # routes in a table without a rule have no effect
            return f"packets for {inside}, which is part of its network {cidr}, are sent to {taken.get('dev')}"
    return ""


def parse_diverting(routes: list[dict[str, Any]], cidr: IPv4Network, bridge: str) -> list[dict[str, Any]]:
    """Routes of `ip -j route` that the kernel prefers to the bridge for a part of its network."""
    with_device = [route for route in routes if route["dst"] != "default" and "dev" in route]
    elsewhere = [route for route in with_device if route["dev"] != bridge]
    return [route for route in elsewhere if IPv4Network(route["dst"], strict=False).subnet_of(cidr)]


def choose(name: str, taken: Collection[IPv4Network]) -> IPv4Network:
    """A /24 that does not overlap with `taken`. The search starts at a position computed from the name."""
    first, *others = POOLS
    count, start = first.num_addresses // 256, int(sha256(name.encode()).hexdigest(), 16)
    subnets = (IPv4Network((first[(start + step) % count * 256], 24)) for step in range(count))
    rest = (pool.subnets(new_prefix=24) for pool in others)
    for candidate in itertools.chain(subnets, *rest):
        if not any(candidate.overlaps(net) for net in taken):
            return candidate
    raise PrimetimeError(
        f"No free /24 for network {name} in {', '.join(map(str, POOLS))}",
        hint="see `ip route`, and remove unused routes",
    )


def parse_in_use(addresses: list[dict[str, Any]], routes: list[dict[str, Any]], without: str) -> list[IPv4Network]:
    """Networks that this machine has or can reach, from `ip -j addr` and `ip -j route`, except those of one bridge."""
    targets = []
    for link in addresses:
        for address in link.get("addr_info", ()):
            if address["family"] == "inet" and link["ifname"] != without:
                targets.append(f"{address['local']}/{address['prefixlen']}")
    targets += [route["dst"] for route in routes if route["dst"] != "default" and route.get("dev") != without]
    networks = [ip_network(target, strict=False) for target in targets]
    return [net for net in networks if isinstance(net, IPv4Network) and net.prefixlen > 0]


def host_network(network: Network, address: str) -> str:
    """Return systemd-networkd's file for a host's link. No IPv6: duplicate detection would delay each boot."""
    cidr = network.cidr()
    if cidr is None:
        raise PrimetimeError(f"{network.name} has no network yet", hint="create it first")
    return f"""[Match]
Name=host0
[Network]
Address={address}/{cidr.prefixlen}
Gateway={cidr[1]}
LinkLocalAddressing=no
IPv6AcceptRA=no
"""


def _of_others(network: Network) -> list[IPv4Network]:
    """The addresses of our other networks, including those that are not up."""
    subnets = (Network(name).cidr() for name in state.recorded() if name != network.name)
    return [cidr for cidr in subnets if cidr is not None]


def _in_use(without: str) -> list[IPv4Network]:
    addresses = json.loads(commands.run("ip", "-j", "addr"))
    routes = json.loads(commands.run("ip", "-j", "-4", "route", "show", "table", "all") or "[]")
    servers = nameservers(host_resolv_conf())
    return [*parse_in_use(addresses, routes, without), *map(IPv4Network, servers)]


def bridge_exists(network: Network) -> bool:
    return Path("/sys/class/net", network.bridge).exists()


def _make_bridge(network: Network, cidr: IPv4Network) -> None:
    # A fixed address: otherwise the bridge uses that of one of its ports, and the hosts' ARP caches become outdated.
    mac = ":".join(("02", *(network.digest[i : i + 2] for i in range(0, 8, 2)), "01"))
    if not bridge_exists(network):
        commands.run("ip", "link", "add", network.bridge, "address", mac, "type", "bridge")
    # A booting host does not answer ARP yet, and by default the kernel repeats a request only after a second.
    Path("/proc/sys/net/ipv4/neigh", network.bridge, "retrans_time_ms").write_text("50")
    commands.run("ip", "link", "set", network.bridge, "alias", f"primetime {network.name}", "up")
    commands.run("ip", "addr", "replace", f"{cidr[1]}/{cidr.prefixlen}", "dev", network.bridge)


def _make_table(network: Network, cidr: IPv4Network) -> None:
    """Replace the network's nft table in one transaction."""
    table = _TABLE.format(table=network.table, name=network.name, bridge=network.bridge, cidr=cidr)
    commands.run("nft", "-f", "-", stdin=f"table ip {network.table}\ndelete table ip {network.table}\n{table}")


def raise_sysctls() -> None:
    """Raise sysctls that hosts need, and record their previous values. Call under the global lock."""
    original = files.read_json(_SYSCTL_RECORD) or {}
    for key, wanted in SYSCTLS.items():
        path = _SYSCTL_ROOT / key
        value = int(path.read_text())
        if value < wanted:
            if key == FORWARDING:
                files.write_json(_routers_record(), {"routers": sorted(routers())})
            files.write_json(_SYSCTL_RECORD, original := {**original, key: original.get(key, value)})
            path.write_text(str(wanted))


def routers() -> set[str]:
    """Other programs' bridges, tunnels and NAT tables: they may depend on forwarding."""
    links = json.loads(commands.run("ip", "-j", "-d", "link")) if commands.has("ip") else []
    kinds = {link["ifname"]: link.get("linkinfo", {}).get("info_kind") for link in links}
    names = {name for name, kind in kinds.items() if kind in ("bridge", "tun", "wireguard")}
    tables = {f"the table {table}" for table in firewalls.nat_tables()}
    return {name for name in names if not name.startswith(("pt-", "td-"))} | tables


def _routers_record() -> Path:
    """The result of `routers` when forwarding was switched on."""
    return _SYSCTL_RECORD.with_name("routers.json")


def changed_sysctls() -> dict[str, int]:
    """Sysctls that differ from their values before the first network, with these earlier values."""
    original = files.read_json(_SYSCTL_RECORD) or {}
    return {key: int(str(was)) for key, was in original.items() if int((_SYSCTL_ROOT / key).read_text()) != was}


def destroy(network: Network) -> None:
    """Remove a network with all of its nodes, even incomplete ones. After the last network, nothing remains."""
    with file_lock.locked(_GLOBAL_LOCK, f"{network.name}: removing its network", state.LOCK_TIMEOUT_S):
        cgroup.kill(network.cgroup())
        for link in Path("/sys/class/net").glob(f"[vt][bd]-{network.digest}-*"):
            commands.attempt("ip", "link", "delete", link.name)
        for family in ("ip", "bridge"):
            commands.attempt("nft", "delete", "table", family, network.table)
        firewalls.close_for(network)
        commands.attempt("ip", "link", "delete", network.bridge)
        cgroup.remove(network.cgroup())
        shutil.rmtree(network.run, ignore_errors=True)
        if not file_lock.is_locked(network.command_lock):
            network.command_lock.unlink(missing_ok=True)
        shutil.rmtree(network.going, ignore_errors=True)
        with contextlib.suppress(FileNotFoundError):
            network.folder.rename(network.going)
        shutil.rmtree(network.going, ignore_errors=True)
        if not state.recorded():
            restore_sysctls()
            for temporary in STATE.glob(".*.json.*"):
                temporary.unlink()
            for folder in (*cgroup.folders("primetime"), STATE):
                with contextlib.suppress(OSError):  # not empty: leftovers.find reports what remains
                    folder.rmdir()


def restore_sysctls() -> None:
    """Restore the sysctls that raise_sysctls changed. Call under the global lock, after removing the last network."""
    for key, was in changed_sysctls().items():
        path = _SYSCTL_ROOT / key
        if key == FORWARDING and (new := _new_routers()):
            notices.send(f"net.ipv4.ip_forward stays on, because it may be needed by {', '.join(new)}")
        elif int(path.read_text()) == SYSCTLS[key]:  # otherwise another program has changed it: keep that value
            path.write_text(str(was))
    _SYSCTL_RECORD.unlink(missing_ok=True)
    _routers_record().unlink(missing_ok=True)


def _new_routers() -> list[str]:
    """Routers that started while forwarding was on, and so did not switch it on themselves."""
    return sorted(routers().difference((files.read_json(_routers_record()) or {}).get("routers", ())))


def all_tables() -> Iterator[tuple[str, str]]:
    """Our nft tables: (family and table, name of its network or empty)."""
    if not commands.has("nft"):  # without nft there are no tables
        return
    ours = r"^table ((?:ip|bridge) primetime_[0-9a-f]{8})$"
    for table in re.findall(ours, commands.run("nft", "list", "tables"), re.MULTILINE):
        listed = commands.attempt("nft", "list", "table", *table.split()).stdout
        comment = re.search(r'comment "primetime ([a-z0-9-]+)"', listed)
        yield table, comment[1] if comment else ""


def all_links() -> Iterator[dict[str, Any]]:
    """Every link of this machine, from `ip -j link`; empty without the tool, because then none of ours can exist."""
    if not commands.has("ip"):
        return
    yield from json.loads(commands.run("ip", "-j", "link"))
