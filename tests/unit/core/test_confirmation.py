import pytest

from primetime.core import notices
from primetime.core.guards.confirmation import answering, ask_with, confirm
from primetime.core.guards.refusals import NotConfirmed, Unanswered


@pytest.fixture(autouse=True)
def warnings():
    sent = []
    notices.listen(sent.append)
    yield sent
    notices.listen(lambda _: None)
    ask_with(None)


@pytest.mark.parametrize(("ask", "yes"), [(None, True), (pytest.fail, True)])
def test_an_answered_question_is_a_warning(ask, yes, warnings):
    ask_with(ask)
    confirm("the disk is empty", "mount it", yes=yes)
    assert warnings == ["warning: the disk is empty: mount it"]


@pytest.mark.parametrize("answer", ["", "n", "yesterday"])
def test_only_yes_goes_on_and_is_not_asked_for_twice(answer):
    answers = [answer, " Y\n"]
    ask_with(lambda _: answers.pop(0))
    with pytest.raises(NotConfirmed):
        confirm("the disk is empty", "mount it")
    for _ in range(2):
        confirm("the disk is empty", "mount it")
    assert not answers


@pytest.mark.parametrize(
    ("has_yes", "option", "hint"),
    [
        (False, "--yes", "mount it, or add --yes"),
        (None, "--yes", "mount it"),
        (True, "--purge", "mount it, or add --purge"),
    ],
)
def test_nobody_answers_for_a_script(has_yes, option, hint):
    with answering(has_yes), pytest.raises(Unanswered) as refusal:
        confirm("the disk is empty", "mount it", option=option)
    assert (refusal.value.exit_code, refusal.value.hint) == (2, hint)


def test_the_yes_that_a_command_requires_answers_for_a_script_but_not_for_a_terminal(warnings):
    with answering(True):
        confirm("the disk is empty", "mount it")
        ask_with(lambda _: "no")
        with pytest.raises(NotConfirmed):
            confirm("the disk is empty", "mount it")
    assert len(warnings) == 1
