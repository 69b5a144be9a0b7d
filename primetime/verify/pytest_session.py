"""The process in which pytest runs the checks of one role. Its argument is the private folder with its job."""

from __future__ import annotations

import importlib
import os
import pickle
import signal
import sys
from collections.abc import Generator
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from types import ModuleType

import pytest

from primetime.core import connections
from primetime.core.paths import REPO, project
from primetime.pytest_plugin import SCHEME
from primetime.rolespec import project_packages
from primetime.rolespec.settings import settings_classes
from primetime.topology import handover
from primetime.verify import cluster_backend
from primetime.verify.check_files import TEST_FOLDERS, VERIFY, is_built_in
from primetime.verify.pytest_job import EVENTS_FILE, JOB_FILE, Job
from primetime.verify.pytest_results import ResultWriter


class VerifyModule(pytest.Module):
    """A role's verify.py. It is part of the package `roles`, so that `from .settings import` works."""

    def _getobj(self) -> ModuleType:
        sys.path.append(str(self.path.parent))  # for `import helpers`, as in pytest
        try:
            module = importlib.import_module(f"roles.{self.path.parent.name}.verify")
        except pytest.skip.Exception as skip:
            if skip.allow_module_level:
                raise
            raise RuntimeError("pytest.skip() outside of a test needs allow_module_level=True") from None
        self.config.pluginmanager.consider_module(module)
        return module


class RoleFolder:
    """A plugin that points pytest at one role and its hosts, whatever the project's `addopts` say."""

    def __init__(self, job: Job) -> None:
        self._job = job
        self._verify = job.folder / VERIFY

    @pytest.hookimpl(wrapper=True)
    def pytest_cmdline_main(self, config: pytest.Config) -> Generator[None, int, int]:
        config.args = [_as_argument(self._job.folder)]
        config.option.hosts = ",".join(SCHEME + node.name for node in self._job.nodes)
        config.option.numprocesses = 0  # xdist's workers would not have the job
        config.addinivalue_line("python_files", f"roles/*/{VERIFY}")
        config.addinivalue_line("python_functions", "test_")
        return (yield)

    def pytest_ignore_collect(self, collection_path: Path) -> bool | None:
        path = collection_path
        if path == self._verify:
            return is_built_in(path)
        if path.parent != self._job.folder:
            return None
        return self._job.only_verify_py or (path.is_dir() and path.name not in TEST_FOLDERS) or None

    def pytest_collect_directory(self, path: Path, parent: pytest.Collector) -> pytest.Dir | None:
        """Collect plain folders, or pytest would import a role's __init__.py again as a top-level package."""
        return pytest.Dir.from_parent(parent, path=path) if self._job.folder.is_relative_to(path) else None

    def pytest_collectstart(self, collector: pytest.Collector) -> None:
        """Molecule runs each scenario alone, so their modules may have the same names: forget those of another."""
        path = collector.path
        folder = self._job.folder
        if isinstance(collector, pytest.Directory) and path.parent in (folder, folder / "molecule"):
            names = {file.parent.name if file.stem == "__init__" else file.stem for file in path.rglob("*.py")}
            for name in [name for name in sys.modules if name.partition(".")[0] in names]:
                file = Path(getattr(sys.modules[name], "__file__", None) or "")
                if file.is_relative_to(folder) and not file.is_relative_to(path):
                    del sys.modules[name]

    def pytest_pycollect_makemodule(self, module_path: Path, parent: pytest.Collector) -> pytest.Module | None:
        is_name_taken = is_built_in(REPO / "roles" / self._job.folder.name / VERIFY)
        is_ours = module_path == self._verify and not is_name_taken
        return VerifyModule.from_parent(parent, path=module_path) if is_ours else None


def _as_argument(folder: Path) -> str:
    """pytest takes a `[` in an argument for the start of a test's parameters, so such a path must be relative."""
    return os.path.relpath(folder) if "[" in str(folder) else str(folder)


def _arguments(job: Job, scratch: Path) -> list[str]:
    # By module instead of by entry point, which a checkout lacks.
    plugins = ("no:pytest11.testinfra", "no:primetime", "testinfra.plugin", "primetime.pytest_plugin")
    return [
        _as_argument(job.folder),
        *(word for name in plugins for word in ("-p", name)),
        *(f"--rootdir={project()}", f"--basetemp={scratch / 'tmp'}"),
        *("-o", f"cache_dir={scratch / 'cache'}"),  # no earlier run may select tests
        *("--continue-on-collection-errors", "--tb=short", "--no-showlocals", "--no-summary", "--color=no"),
        *("-W", "ignore::pytest.PytestAssertRewriteWarning"),  # these plugins are imported already
        *(("-c", os.devnull, f"--confcutdir={job.folder.parent}") if job.is_isolated else ()),
        *(() if job.topology else ("--setup-plan",)),
    ]


def _interrupt(*_: object) -> None:
    """Handle only the first Ctrl-C. The terminal and primetime both send it, and a second would abort teardown."""
    signal.signal(signal.SIGINT, lambda *_: None)
    raise KeyboardInterrupt


def main(scratch: Path) -> int:
    signal.signal(signal.SIGINT, _interrupt)
    signal.signal(signal.SIGTERM, _interrupt)
    if signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:
        signal.signal(signal.SIGHUP, lambda *_: None)  # primetime passes it on as SIGINT, so teardown runs
    project_packages.activate()
    job: Job = pickle.loads((scratch / JOB_FILE).read_bytes())
    job = replace(job, folder=Path(os.path.normpath(job.folder)))  # pytest's paths have no ".."
    for address, route in job.routes.items():
        connections.set_route(address, route)
    with ExitStack() as stack:
        topology = stack.enter_context(handover.pinned(handover.decode(job.topology))) if job.topology else None
        cluster_backend.CLUSTERS[""] = cluster_backend.Cluster(topology, job.nodes, job.network)
        writer = ResultWriter(job, stack.enter_context((scratch / EVENTS_FILE).open("a")))
        settings_classes()  # imports `roles` before pytest lets a project's roles/__init__.py hide the built-in ones
        return pytest.main(_arguments(job, scratch), [RoleFolder(job), writer])


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1])))
