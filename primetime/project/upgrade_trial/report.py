"""The findings of an upgrade's trial as text, Markdown, JUnit and JSON."""

from dataclasses import asdict, dataclass, replace
from typing import Any

from primetime.core.messages import markdown
from primetime.core.records.steps import ERROR, FAILED, OK, proof, worst
from primetime.core.records.verdict import Verdict
from primetime.project.role_matrix import junit
from primetime.project.upgrade_trial.trial import Findings

MAX_LINES = 40  # of a step in the text; JUnit and JSON have all


@dataclass(frozen=True)
class Report:
    topology: str
    revision: str
    commit: str
    found: Findings
    notes: tuple[str, ...] = ()

    @property
    def verdict(self) -> str:
        return worst(step.verdict for step in self.found.steps)

    @property
    def proof(self) -> Verdict:
        """The verdict on "nothing lost"."""
        findings = self.found
        doubts = [f"the change deletes the data of {' and '.join(findings.purged)}"] if findings.purged else []
        doubts += ["losses were not tested"] if findings.missing is None or not findings.acknowledged else []
        of_steps = proof(findings.steps)
        return replace(of_steps, unknowns=(*of_steps.unknowns, *doubts))

    @property
    def outcome(self) -> str:
        """The verdict in words that claim only what was measured."""
        if not self.found.steps:
            return "nothing has changed"
        if self.verdict != OK:
            return ", ".join(
                f"{step.name} {step.verdict}" for step in self.found.steps if step.verdict in (FAILED, ERROR)
            )
        return "ok, nothing lost" if self.proof.is_proved else f"ok, but {', and '.join(self.proof.unknowns)}"

    def text_lines(self) -> list[str]:
        lines = []
        for step in self.found.steps:
            more = [f"and {len(step.said) - MAX_LINES} more"] if step.said[MAX_LINES:] else []
            first, *rest = [*step.said[:MAX_LINES], *more, *step.evidence] or [""]
            lines += [f"{step.name:<12}{step.verdict:<9}{first}".rstrip(), *(f"{'':<21}{line}" for line in rest)]
        return [*lines, *(f"note: {note}" for note in self.notes), f"{self._title('')}: {self.outcome}"]

    def markdown(self) -> str:
        findings = self.found
        lines = [f"### {self._title('`')}: {self.outcome}", ""]
        if findings.steps:
            lost = (
                "not measured"
                if findings.missing is None
                else f"{len(findings.missing):,} of {findings.acknowledged:,}"
            )
            lines += ["| longest pause in accepting | longest pause in storing | missing events |", "|---|---|---|"]
            lines += [f"| {_time(findings.accepting_pause_s)} | {_time(findings.storing_pause_s)} | {lost} |", ""]
            rows = [
                f"| {action.action} `{action.service}` | {', '.join(action.hosts)} |" for action in findings.actions
            ]
            lines += ["| services | hosts |", "|---|---|", *rows, ""] if rows else []
            lines += [markdown.code_block(self.text_lines()[:-1]), ""]
        return "\n".join([*lines, ""])

    def junit(self) -> str:
        return junit.document(
            [(self._title(""), "upgrade", self.found.steps), *self.found.checks] if self.found.steps else []
        )

    def to_json(self) -> dict[str, Any]:
        head = {"topology": self.topology, "from": self.revision, "commit": self.commit, "verdict": self.verdict}
        findings = asdict(self.found)
        del findings["checks"]
        return {
            **head,
            "services": findings.pop("actions"),
            **findings,
            "notes": list(self.notes),
            "proof": self.proof.to_json(),
        }

    def _title(self, mark: str) -> str:
        commit = "" if self.commit.startswith(self.revision) else f" ({self.commit[:12]})"
        return f"Upgrade of {mark}{self.topology}{mark} from {mark}{self.revision}{mark}{commit}"


def _time(seconds: float | None) -> str:
    return "not measured" if seconds is None else f"{seconds:.2f} s"
