"""Programs, jars and packages that this machine builds for hosts, so that no host needs a package index or a compiler.

They are built while the machines boot. Inventories ask for them too, and then get them from the cache.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from primetime.artifacts import bundle, debs, jars
from primetime.artifacts.debs import DebSet
from primetime.core import architectures, distributions
from primetime.core.parallel import in_parallel
from primetime.core.paths import REPO
from primetime.core.progress import Progress
from primetime.rolespec.settings import local_host_packages

Make = Callable[[Progress, str, Collection[str], str], Path]
# The programs that timers (converge/scheduled_job.py) and commands (jobs/) run on hosts,
# with all libraries of the control machine.
JOBS = bundle.Bundle(
    "jobs",
    REPO / "requirements" / "run.lock",
    (
        *("__init__.py", "released_names.py", "core", "drivers", "storage", "archive", "backup", "certificates"),
        # the timer of `show ready` runs the command's own code
        *("rolespec", "artifacts", "topology", "inventory", "converge", "verify", "machines", "rehearsal", "shows"),
        *("logs", "jobs", "ledger", "workflows"),
    ),
)


def _shipper(progress: Progress, image: str, groups: Collection[str], architecture: str) -> Path:
    shipper = bundle.STREAMING_SHIPPER if "shipper_kinesis" in groups else bundle.SHIPPER
    return shipper.ensure(progress, distributions.python(image), architecture)


def _bundle_builder(made: bundle.Bundle) -> Make:
    return lambda progress, image, _, architecture: made.ensure(progress, distributions.python(image), architecture)


# kind → (roles that need it, function that makes it for an image, the groups of its hosts and their architecture)
KINDS: dict[str, tuple[tuple[str, ...], Make]] = {
    "jars": (("zookeeper", "hdfs", "hbase", "logs_hdfs"), lambda progress, *_: jars.ensure(progress)),
    "collector": (("collector",), _bundle_builder(bundle.COLLECTOR)),
    "shipper": (("shipper",), _shipper),
    "warehouse": (("warehouse",), _bundle_builder(bundle.WAREHOUSE)),
    "spark": (("warehouse_spark",), _bundle_builder(bundle.SPARK)),
    "stream": (("stream",), _bundle_builder(bundle.STREAM)),
    "guard": (("guard",), _bundle_builder(bundle.GUARD)),
    "worker": (("app_worker",), _bundle_builder(bundle.WORKER)),
    "moto": (("moto",), _bundle_builder(bundle.MOTO)),
    "jobs": (
        (
            *("backup", "hbase_jobs", "collector_renewer", "collector_installer"),
            *("logs_archive", "monitoring_ready", "monitoring_ages"),
        ),
        _bundle_builder(JOBS),
    ),
}


def ensure(
    groups: Iterable[str], image: str, progress: Progress = lambda _: None, architecture: str = ""
) -> dict[str, str]:
    """Return {kind: local path} of the artifacts for hosts of an image in `groups`. Missing ones are built.

    The default architecture is that of local hosts.
    """
    here, architecture = set(groups), architecture or architectures.local()
    wanted = {kind: make for kind, (roles, make) in KINDS.items() if set(roles) & here}
    with ThreadPoolExecutor() as pool:
        futures = {kind: pool.submit(make, progress, image, here, architecture) for kind, make in wanted.items()}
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
