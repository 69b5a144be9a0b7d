"""Decides whether an item is absent from a role because of an edit, or may be so because of the host's state."""

from __future__ import annotations

from collections import defaultdict

from pyinfra.api.host import Host

from primetime.converge.project_code import questions
from primetime.converge.project_code.state import ProjectState
from primetime.converge.removal.item_states import Item

IRRELEVANT = ""  # in the place of an answer on which an item does not depend


class HostPremises(dict[str, "Premises"]):
    """The Premises of each role of a host, by inventory group."""

    def __init__(self, state: ProjectState, host: Host) -> None:
        super().__init__()
        self._state = state
        self._host = host

    def __missing__(self, group: str) -> Premises:
        self[group] = Premises(self._state, self._host, group)
        return self[group]

    def group_of(self, op_hash: str) -> str:
        return self._state.origins.of(self._host, op_hash).group


class Premises:
    """The answers that one role has got from a host while it was loaded."""

    def __init__(self, state: ProjectState, host: Host, group: str) -> None:
        self._questions = state.questions.get((host, group), [])
        self._stacks = {
            op_hash: stack
            for op_hash, stack in state.stacks[host].items()
            if state.origins.of(host, op_hash).group == group
        }
        self._dependence = questions.Dependence(self._questions, self._stacks.values())
        answers = defaultdict[str, set[str]](set)
        for question in self._questions:
            answers[question.subject].add(question.answer)
        self._answers = {subject: questions.digest(repr(sorted(texts))) for subject, texts in answers.items()}

    def list_calls(self, op_hash: str) -> list[str]:
        """Digests of the calls that lead to an operation. They show if an edit puts one of them under a condition."""
        return questions.name_calls(self._stacks[op_hash])

    def list_answers(self, op_hash: str, label: str) -> dict[str, str]:
        """The digest of each question on which an operation depends → that of its answer."""
        answers = dict.fromkeys(self._about(label), IRRELEVANT)
        answers |= {subject: self._answers[subject] for subject in self._dependence.of_stack(self._stacks[op_hash])}
        return {questions.digest(subject): answer for subject, answer in answers.items()}

    def may_hide(self, item: Item) -> bool:
        """Whether the role might still declare an absent item, if the host gave other answers."""
        if "answers" not in item:
            return bool(self._questions) and item["premise"] != self._premise_of_first_format()
        deciding = self._dependence.of_source(item.get("calls", ()))
        about_item = self._about(item["label"])
        for subject, answer in self._answers.items():
            earlier = item["answers"].get(questions.digest(subject))
            is_relevant = bool(earlier) or subject in deciding or (earlier is None and subject in about_item)
            if is_relevant and earlier != answer:
                return True
        return False

    def _about(self, label: str) -> list[str]:
        """The facts about the path with which a label ends."""
        path = repr(label.rpartition(" ")[2])
        return [each.subject for each in self._questions if each.is_fact and path in each.subject]

    def _premise_of_first_format(self) -> str:
        """Version 0.12.0 has recorded one digest of all answers of a role."""
        texts = [each.answer for each in self._questions if each.is_fact]
        changing = {each.subject for each in self._questions if not each.is_fact and each.answer == "True"}
        texts += ["will change"] * len(changing)
        return questions.digest("\0".join(texts)) if texts else ""
