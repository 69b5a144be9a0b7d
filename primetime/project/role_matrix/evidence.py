"""Reads the causes of a failure from a test's hosts, before these are destroyed."""

import shlex
from collections.abc import Sequence

from primetime.core.messages.masking import masked
from primetime.core.paths import program_beside
from primetime.drivers.nspawn.state import Network
from primetime.project.role_matrix import secret_leaks
from primetime.project.role_matrix.steps import Cluster, result_of, run_command

_JOURNALS = program_beside(__file__, "journals.sh")
_STALE_SERVICES = program_beside(__file__, "stale_services.sh")
_MISSING_PACKAGES = 'for name; do dpkg -s "$name" >/dev/null 2>&1 || echo "$name"; done'


def read_journals(cluster: Cluster, services: Sequence[str] = ()) -> tuple[str, ...]:
    """The last lines of `services`, and of each unit that has failed or crashed. Repeated lines are left out."""
    return tuple(dict.fromkeys(f"{node}: {line}" for node, line in _run(cluster, _JOURNALS, services)))


def find_stale_services(cluster: Cluster, services: Sequence[str]) -> list[str]:
    """A sentence for each service that is older than its configuration. `services` are those of the project's role."""
    hint = "unless it reads changes by itself, add systemd.service(restarted=True, _if=written.did_change)"
    return [f"{node}: {line}: {hint}" for node, line in _run(cluster, _STALE_SERVICES, services)]


def find_missing_packages(cluster: Cluster, packages: Sequence[str]) -> list[str]:
    """A sentence for each of the declared packages that is not installed."""
    missing = _run(cluster, _MISSING_PACKAGES, packages) if packages else []
    return [f"{node}: {name} is in packages, but no apt.packages has installed it so far" for node, name in missing]


def _run(cluster: Cluster, script: str, arguments: Sequence[str]) -> list[tuple[str, str]]:
    """(node, line) of a script's output on the hosts that answer, without secrets."""
    if not Network(cluster.network).records():
        return []
    secret_leaks.values(cluster.home, cluster.network)  # `masked` knows only the secrets that this process has read
    command = shlex.join(["sh", "-c", script, "-", *arguments])
    results = result_of(run_command(cluster, "exec", "--json", "--", command, is_logged=False)).get("results", ())
    lines = []
    for result in results:
        output = masked(result["stdout"]).splitlines()
        lines += [(node, line) for node in result["nodes"] for line in output]
    return lines
