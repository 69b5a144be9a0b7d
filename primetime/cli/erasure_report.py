"""The last lines of `forget` and `show delete`: the copies that remain, and the verdict."""

from primetime.core.terminal.console import Console
from primetime.topology import Topology
from primetime.workflows.data.erasure import Outcome


def print_outcome(topology: Topology, outcome: Outcome, success: str, console: Console) -> None:
    console.print("\n  ".join(["copies that remain:", *outcome.remains]))
    if not outcome.places:
        again = topology.command("backup", "--to", "PLACE")
        console.print(f"no backup place is known, so none has the record: if there are backups, run {again} now")
    verdict = outcome.verdict
    for reason in verdict.unknowns:
        console.print(f"not proved: {reason}")
    for failure in verdict.failures:
        console.print(f"FAILED: {failure}")
    if verdict.is_proved:
        console.print(success)


def outcome_as_json(outcome: Outcome | None) -> dict[str, object]:
    if outcome is None:
        return {"remains": [], "failures": []}
    verdict = outcome.verdict
    return {"remains": outcome.remains, "failures": list(verdict.failures), "verdict": verdict.to_json()}
