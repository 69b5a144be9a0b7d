"""An error keeps its next step apart from its message, also when it is collected or wrapped."""

import pickle

import pytest

from primetime.cli.parser import Parser, reading
from primetime.core.errors import PrimetimeError, Problem, UsageError, joined, prefixed
from primetime.core.parsing.quantities import count


def parts(error: PrimetimeError) -> tuple[str, str, str]:
    return error.message, error.hint, str(error)


def test_a_message_is_never_searched_for_a_next_step() -> None:
    assert parts(UsageError("no host: start one")) == ("no host: start one", "", "no host: start one")


@pytest.mark.parametrize(
    "problem",
    [
        Problem("no host", "start one"),
        UsageError("no host", "start one"),
        TypeError(Problem("no host", "start one")),
    ],
)
def test_a_hint_survives_a_prefix_and_a_list_of_one_problem(problem: object) -> None:
    error = UsageError(joined([prefixed("demo.yml:3: ", problem)]))
    assert parts(error) == ("demo.yml:3: no host", "start one", "demo.yml:3: no host: start one")


def test_several_problems_keep_their_steps_in_their_lines() -> None:
    assert parts(UsageError(joined([Problem("a", "b"), Problem("c", "d")])))[:2] == ("a: b\nc: d", "")


def test_a_wrong_option_keeps_the_hint_of_its_reader() -> None:
    parser = Parser()
    parser.add_argument("--limit", type=reading(count))
    with pytest.raises(UsageError) as refused:
        parser.parse_args(["--limit", "1.000.000"])
    assert refused.value.hint == "write 1000000"


def test_a_hint_reaches_another_process() -> None:
    error = UsageError(Problem("no host", "start one"))
    assert parts(pickle.loads(pickle.dumps(error))) == parts(error)
