import pytest

from primetime.core import notices
from primetime.core.confirmation import ask_with, confirm
from primetime.core.refusals import DataProtected, NotConfirmed


@pytest.fixture(autouse=True)
def warnings():
    sent = []
    notices.listen(sent.append)
    yield sent
    notices.listen(lambda _: None)
    ask_with(None)


@pytest.mark.parametrize(("ask", "yes"), [(None, False), (pytest.fail, True)])
def test_a_script_is_only_warned(ask, yes, warnings):
    ask_with(ask)
    confirm("the disk is empty", "mount it", is_protected=False, yes=yes)
    assert warnings == ["warning: the disk is empty: mount it"]


@pytest.mark.parametrize("answer", ["", "n", "yesterday"])
def test_only_yes_goes_on_and_is_not_asked_for_twice(answer):
    answers = [answer, " Y\n"]
    ask_with(lambda _: answers.pop(0))
    with pytest.raises(NotConfirmed):
        confirm("the disk is empty", "mount it", is_protected=False)
    for _ in range(2):
        confirm("the disk is empty", "mount it", is_protected=False)
    assert not answers


def test_protection_outranks_every_answer():
    ask_with(lambda _: "yes")
    with pytest.raises(DataProtected):
        confirm("the disk is empty", "mount it", is_protected=True, yes=True)
