"""The CPU time of each service of a cluster on local hosts, as a profile of a measurement."""

from collections import Counter

from primetime.drivers.nspawn import cgroup

NOTABLE_MS = 200


def cpu_ms(network: str) -> Counter[str]:
    """Service → its CPU time so far, on all hosts. Empty for other providers."""
    hosts, used = f"primetime/{network}", Counter[str]()
    for unit in {each.relative_to(top) for top in cgroup.folders(hosts) for each in top.rglob("*.service")}:
        used[unit.stem.removeprefix("primetime-")] += round(cgroup.cpu_s(f"{hosts}/{unit}") * 1000)
    return used


def describe_since(network: str, before: Counter[str]) -> str:
    """The busiest services since `cpu_ms` returned `before`."""
    return describe(cpu_ms(network) - before)


def describe(used_ms: Counter[str]) -> str:
    return ", ".join(f"{name} {ms / 1000:.1f} s" for name, ms in used_ms.most_common() if ms >= NOTABLE_MS)
