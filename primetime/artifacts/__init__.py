"""Programs, jars and packages that this machine builds for hosts, so that no host needs a package index or a compiler.

They are built while the machines boot. Inventories ask for them too, and then get them from the cache.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from primetime.artifacts import bundle, debs, jars
from primetime.artifacts.debs import DebSet
from primetime.core import architectures, distributions
from primetime.core.messages.progress import Progress
from primetime.core.parallel import in_parallel
from primetime.core.paths import REPO
from primetime.rolespec.settings import local_host_packages

# The programs that timers (converge/scheduled_job.py) and commands (jobs/) run on hosts,
# with all libraries of the control machine.
JOBS = bundle.Bundle(
    "jobs",
    REPO / "requirements" / "run.lock",
    (
        *("__init__.py", "core", "drivers", "data", "certificates"),
        # the timer of `show ready` runs the command's own code
        *("rolespec", "artifacts", "topology", "inventory", "converge", "verify", "maintenance"),
        *("health", "logs", "jobs", "providers", "workflows"),
        *("shows/__init__.py", "shows/ages_job.py", "shows/audience", "shows/erasure", "shows/events", "shows/flow"),
        *("shows/ledger", "shows/polls", "shows/ready", "shows/rehearsal", "shows/report", "shows/signal"),
        "shows/spreadsheets",
    ),
)


_WITH_JARS = ("zookeeper", "hdfs", "hbase", "logs_hdfs")
_WITH_JOBS = (
    *("backup", "hbase_jobs", "collector_renewer", "collector_installer"),
    *("logs_archive", "monitoring_ready", "monitoring_ages"),
)
# kind → (roles that need it, its bundle)
KINDS: dict[str, tuple[tuple[str, ...], bundle.Bundle | None]] = {
    "jars": (_WITH_JARS, None),
    "collector": (("collector",), bundle.COLLECTOR),
    "shipper": (("shipper",), bundle.SHIPPER),
    "warehouse": (("warehouse",), bundle.WAREHOUSE),
    "spark": (("warehouse_spark",), bundle.SPARK),
    "stream": (("stream",), bundle.STREAM),
    "guard": (("guard",), bundle.GUARD),
    "worker": (("app_worker",), bundle.WORKER),
    "moto": (("moto",), bundle.MOTO),
    "jobs": (_WITH_JOBS, JOBS),
}


def needs_jars(groups: Collection[str]) -> bool:
    return not set(_WITH_JARS).isdisjoint(groups)


def bundles_of(groups: Collection[str]) -> dict[str, bundle.Bundle]:
    """Return {kind: bundle} for hosts in `groups`."""
    bundles = {kind: made for kind, (roles, made) in KINDS.items() if made and not set(roles).isdisjoint(groups)}
    if "shipper" in bundles and "shipper_kinesis" in groups:
        bundles["shipper"] = bundle.STREAMING_SHIPPER
    return bundles


def ensure(
    groups: Iterable[str], image: str, progress: Progress = lambda _: None, architecture: str = ""
) -> dict[str, str]:
    """Return {kind: local path} of the artifacts for hosts of an image in `groups`. Missing ones are built.

    The default architecture is that of local hosts.
    """
    here = set(groups)
    architecture = architecture or architectures.local()
    python = distributions.python(image)
    with ThreadPoolExecutor() as pool:
        futures = {"jars": pool.submit(jars.ensure, progress)} if needs_jars(here) else {}
        for kind, made in bundles_of(here).items():
            futures[kind] = pool.submit(made.ensure, progress, python, architecture)
        return {kind: str(future.result()) for kind, future in futures.items()}


def tars_to_unpack(groups: Iterable[str], built: Mapping[str, str]) -> list[tuple[Path, str]]:
    """Return (tar, folder on the host) for each artifact that a host's roles unpack, from the result of `ensure`."""
    kinds = [kind for kind, (roles, _) in KINDS.items() if set(roles) & set(groups)]
    paths = {kind: Path(built[kind]) for kind in kinds}
    return [
        (path / jars.TAR, f"/opt/primetime/jars-{path.name}")
        if kind == "jars"
        else (path, f"/opt/primetime/{path.stem}")
        for kind, path in paths.items()
    ]


def ensure_debs(
    hosts: Iterable[tuple[str, ...]], image: str, image_root: Path, progress: Progress = lambda _: None
) -> None:
    """Fetch the Debian packages for hosts of one image, each given by its groups. Damaged sets are fetched again."""
    wanted = {DebSet.of(local_host_packages(groups, distributions.release(image)), image_root) for groups in hosts}
    in_parallel(lambda debset: debs.ensure(debset, progress, check=True), wanted)
