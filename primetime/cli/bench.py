"""`bench`: runs a benchmark, which prints a table."""

import argparse
import runpy
import sys

from primetime.cli import checkout
from primetime.core.errors import UsageError
from primetime.core.paths import REPO
from primetime.core.processes import process_tree
from primetime.core.terminal.console import Console


def add(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("measurement", help=f"one of {', '.join(measurements())}")
    parser.add_argument("arguments", nargs=argparse.REMAINDER, help="options of the benchmark, see its --help")


def measurements() -> list[str]:
    """Names of the benchmarks in bench/."""
    return sorted(path.name for path in (REPO / "bench").glob("*") if path.is_file() and not path.suffix)


def run(arguments: argparse.Namespace, console: Console) -> int:
    checkout.require("bench")
    if arguments.measurement not in measurements():
        raise UsageError(f"no benchmark {arguments.measurement}", hint=f"choose from {', '.join(measurements())}")
    process_tree.continue_in_worker()
    sys.argv = [f"bench/{arguments.measurement}", *arguments.arguments]
    runpy.run_module(f"bench.{arguments.measurement}", run_name="__main__")
    return 0
