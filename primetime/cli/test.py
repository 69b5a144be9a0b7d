"""`test`: runs a part of the test suite, or the linter and the type checker."""

import argparse
import importlib
import sys

from primetime.cli import checkout, test_aws
from primetime.core.errors import UsageError
from primetime.core.paths import REPO
from primetime.core.terminal.console import Console, table
from primetime.core.waiting import MAX_FACTOR

# Folders of tests/, in the order in which they use the demo's cluster. Faults come late, since they leave traces.
GROUPS = {
    "unit": "functions, without hosts or servers",
    "wire": "programs against real servers on this machine",
    "machine": "each role alone on a fresh host, and the drivers",
    "cluster": "events through the whole cluster, from collector to HBase",
    "checks": "each check of verify, made to fail on purpose",
    "fault": "events through the whole cluster, with injected faults",
    "alerts": "injected faults, and the alerts that they fire (--release)",
    "crash": "demo, interrupted by Ctrl-C or kill -9 at random times",
}
# Each test is in one of these: see tests/support/suite/shards.py.
SHARDS = {
    "quick": "unit tests and the main paths through real servers (plain `test`)",
    "services": "more tests without hosts",
    "hosts": "the demo's cluster, some faults, each role on a fresh host (--hosts)",
    "slow-services": "slow tests without hosts, such as those in browsers",
    "slow-machine": "single hosts, apps and servers",
    "slow-cluster": "slow tests of the whole cluster, and documented commands",
    "slow-checks": "broken checks and alerts",
    "slow-faults": "faults and crashes",
    "ha": "high availability, upgrades and restores",
    "ec2": "simulated EC2",
    "vms": "emulated VMs (not in --release)",
}
RUNNER = "tests.support.runner.command"  # only a checkout has it


def add(parser: argparse.ArgumentParser) -> None:
    tier = parser.add_mutually_exclusive_group()
    tier.add_argument("--hosts", action="store_true", help="test the demo's cluster, faults and each role (needs root)")
    tier.add_argument(
        "--release", action="store_true", help="run all tests that .ci/run leaves out, after it has passed"
    )
    tier.add_argument("--aws", metavar="REGION", help="test an evening in your AWS account, which costs money")
    parser.add_argument("--shard", action="append", choices=SHARDS, help="only this part of the suite (repeatable)")
    parser.add_argument("--time-factor", type=float, metavar="N", help="stretch all time limits (default: measured)")
    parser.add_argument("--seed", help="draw the random cases by this (default: a new one for slow tests)")
    parser.add_argument("--group", action="append", choices=GROUPS, help="only this folder of tests/ (repeatable)")
    parser.add_argument("--lint", "--checks", action="store_true", help="only run linter, formatter and type checker")
    parser.add_argument("--junit", metavar="FOLDER", help="write a JUnit report of each group to this folder")
    parser.add_argument("--list-groups", action="store_true", help="list the groups and shards, and exit")
    parser.add_argument("--random", nargs="?", const="", metavar="SEED", help="run in random order, and print the seed")
    test_aws.add(parser)
    parser.add_argument("pytest", nargs=argparse.REMAINDER, help="-- ARGUMENTS...: run pytest with these arguments")


def run(arguments: argparse.Namespace, console: Console) -> int:
    test_aws.require_consistent(arguments)
    _require_consistent(arguments)
    if arguments.aws:
        return test_aws.run(arguments, console)
    checkout.require("test")
    if arguments.list_groups:
        console.print(table(list(GROUPS.items()), ("group", "tests")))
        console.print_error("\n" + table(list(SHARDS.items()), ("shard", "tests")))
        return 0
    if str(REPO) not in sys.path:
        sys.path.insert(0, str(REPO))
    return int(importlib.import_module(RUNNER).run(arguments, console))


def _require_consistent(arguments: argparse.Namespace) -> None:
    if arguments.time_factor is not None and not 1 <= arguments.time_factor <= MAX_FACTOR:
        raise UsageError(f"--time-factor is {arguments.time_factor:g}", hint=f"give a number from 1 to {MAX_FACTOR}")
