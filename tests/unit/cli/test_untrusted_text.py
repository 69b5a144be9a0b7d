"""Text from phones cannot move an operator's cursor, clear the screen or add lines."""

import io
import sys

import pytest

from primetime.cli import stage
from primetime.core.errors import UsageError
from primetime.core.terminal.console import Console, table
from primetime.core.terminal.visible import visible
from primetime.shows.ledger.reconcile import Difference

ATTACK = "\x1b[31mred\x1b[0m\nno difference\x9b2J\u202eturned"
SHOWN = "\\x1b[31mred\\x1b[0m\\x0ano difference\\x9b2J\\u202eturned"


class Terminal(io.TextIOWrapper):
    def __init__(self, is_one: bool) -> None:
        super().__init__(io.BytesIO(), encoding="utf-8", write_through=True)
        self.is_one = is_one

    def isatty(self) -> bool:
        return self.is_one

    @property
    def written(self) -> bytes:
        assert isinstance(self.buffer, io.BytesIO)
        return self.buffer.getvalue()


@pytest.mark.parametrize("text", ["שלום עולם!\u200f", "می\u200cشود", "\u061c12 \u200eTV"])
def test_right_to_left_spelling_is_printed_as_it_is_and_may_be_a_producer_s_name(text: str) -> None:
    assert visible(text) == stage._person(text) == text


@pytest.mark.parametrize("text", ["a\u202eb", "a\x1bb", "\u200f"])
def test_a_name_with_control_characters_is_refused_for_that_reason(text: str) -> None:
    with pytest.raises(UsageError, match="control characters"):
        stage._person(text)


def test_each_unseen_character_is_shown_and_the_rest_stays() -> None:
    assert visible(ATTACK) == SHOWN
    assert visible("O'Brien, <3 👨\u200d💻 שלום é\t", keep="\t") == "O'Brien, <3 👨\u200d💻 שלום é\t"
    visible("\ud83c").encode()  # half an emoji can be written


def test_a_difference_is_one_line_whatever_a_poll_is_called() -> None:
    difference = Difference(f"vote:{ATTACK}", "a", "1", None)
    assert str(difference) == f"vote:{SHOWN} a: 1 in Redis, nothing according to HBase"


@pytest.mark.parametrize(("is_terminal", "written"), [(True, f"{SHOWN}\n"), (False, f"{ATTACK}\n")])
def test_a_program_gets_the_bytes_and_a_terminal_what_can_be_seen(
    is_terminal: bool, written: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    out = Terminal(is_terminal)
    monkeypatch.setattr(sys, "stdout", out)
    Console().pass_on(ATTACK.encode())
    assert Console().pass_all([ATTACK.encode()] * 2500) == 2500
    out.flush()
    assert out.written.decode() == written * 2501


@pytest.mark.parametrize(("is_terminal", "written"), [(True, b"\\x1b[31mred\n"), (False, b"\x1b[31mred\n")])
def test_the_same_holds_for_blocks_of_lines(is_terminal: bool, written: bytes, monkeypatch: pytest.MonkeyPatch) -> None:
    out = Terminal(is_terminal)
    monkeypatch.setattr(sys, "stdout", out)
    assert Console().pass_blocks([b"\x1b[31mred\n" * 3] * 2) == 6
    out.flush()
    assert out.written == written * 6


def test_a_table_and_a_sentence_show_them_too(capsys: pytest.CaptureFixture[str]) -> None:
    Console().print(table([(ATTACK, "b")], ("a", "b")))
    Console().print_error(f"primetime: {ATTACK}")
    out, err = capsys.readouterr()
    assert ("\x1b" in out + err, SHOWN in out) == (False, True)


@pytest.mark.parametrize(
    ("variable", "has_colours"), [({}, True), ({"NO_COLOR": "1"}, False), ({"TERM": "dumb"}, False)]
)
def test_colours_are_for_terminals_that_want_them(
    variable: dict[str, str], has_colours: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("NO_COLOR", raising=False)
    monkeypatch.setenv("TERM", "xterm")
    for name, value in variable.items():
        monkeypatch.setenv(name, value)
    out = Terminal(True)
    monkeypatch.setattr(sys, "stdout", out)
    Console().print("kept", colour="green")
    assert (b"\x1b[32m" in out.written) is has_colours
