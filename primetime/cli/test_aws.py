"""`test --aws`: runs an evening in a real account, and writes a report."""

import argparse
import re

from primetime.core.errors import UsageError
from primetime.core.filesystem import file_lock
from primetime.core.records.verdict import Outcome, Verdict
from primetime.core.terminal.console import Console, table

OPTIONS = ("controllers", "name", "full", "clean", "yes")
_OF_THE_SUITE = ("shard", "group", "lint", "junit", "list_groups", "pytest")
_WORDS = {Outcome.PROVED: "passed", Outcome.FAILED: "failed", Outcome.NOT_PROVED: "not proved"}


def add(parser: argparse.ArgumentParser) -> None:
    add = parser.add_argument
    add("--controllers", metavar="NETWORKS", help="with --aws: this machine's public address, as 203.0.113.7/32")
    add(
        "--name", help="with --aws: an unused name in Route 53, which gets a certificate of Let's Encrypt's test issuer"
    )
    add("--full", action="store_true", help="with --aws: 42 collectors and a million connections")
    add("--clean", action="store_true", help="with --aws: only delete what killed runs have left")
    add("--yes", action="store_true", help="with --aws: confirm; without it, nothing is created or deleted")


def require_consistent(arguments: argparse.Namespace) -> None:
    if arguments.aws is None:
        given = [name for name in OPTIONS if getattr(arguments, name)]
        if given:
            raise UsageError(f"--{given[0]} needs --aws", hint="add it with a region, or remove the option")
    elif not re.fullmatch(r"[a-z]+(-[a-z]+)+-\d+", arguments.aws):
        raise UsageError(f"--aws {arguments.aws!r} is not a region", hint="write one like eu-central-1")
    elif any(getattr(arguments, name) for name in _OF_THE_SUITE):
        raise UsageError("--aws runs no other tests", hint="remove the options that select them")
    elif arguments.yes and not (arguments.clean or _networks(arguments)):
        hint = "add --controllers with this machine's public address, for example 203.0.113.7/32"
        raise UsageError("the test logs in to its hosts", hint)


def _networks(arguments: argparse.Namespace) -> list[str]:
    words = re.findall(r"[^,\s]+", arguments.controllers or "")
    return [word if "/" in word else f"{word}/32" for word in words]


def run(arguments: argparse.Namespace, console: Console) -> int:
    from primetime.project.aws_trial import cleanup, declaration, report, run, trial
    from primetime.providers.ec2.resources.existing import aws  # imported late: other tests need no drivers

    services = aws(arguments.aws)
    with file_lock.locked(trial.folder_of(f"{arguments.aws}.lock"), "test --aws"):
        for name in (abandoned := cleanup.abandoned(services)):
            if arguments.yes:
                run.clean(services, name, console)
            console.print(f"{'deleted' if arguments.yes else '--yes deletes'} the leftovers of {name}")
        if arguments.clean:
            if not abandoned:
                console.print(f"no test of this machine, and no expired one, has leftovers in {arguments.aws}")
            return 3 if abandoned and not arguments.yes else 0
        scale = declaration.FULL if arguments.full else declaration.SMALL
        prepared = run.prepare(services, scale, _networks(arguments), arguments.name or "", console)
        if not arguments.yes:
            address = "" if arguments.controllers else ", and --controllers with this machine's public address"
            raise UsageError("this test costs money, so nothing was created", hint=f"add --yes{address}")
        console.print(f"log: {prepared.folder / trial.LOG}")
        results = run.run(prepared, console)
    rows = [(step.name, _WORDS[verdict.outcome], f"{seconds:.0f}", step.claim) for step, verdict, seconds in results]
    console.print(table(rows, ("step", "result", "seconds", "passes if"), colours={"passed": "green", "failed": "red"}))
    console.print(f"nothing of {prepared.name} is left at AWS\nreport: {prepared.folder / report.PAGE}")
    verdict = Verdict.combine(result.verdict for result in results)
    console.print(verdict.sentence(f"passed: all {len(results)} steps"))
    return verdict.exit_code()
