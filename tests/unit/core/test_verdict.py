import pytest

from primetime.core.records.verdict import Outcome, Verdict

PROVED, FAILED, UNKNOWN = Verdict.proved("2 spools"), Verdict.failed("a gap"), Verdict.not_proved("Redis is down")


@pytest.mark.parametrize(
    ("parts", "outcome", "sentence", "exit_code"),
    [
        ([PROVED, PROVED], Outcome.PROVED, "all is well", 0),
        ([], Outcome.NOT_PROVED, "not proved: nothing was compared", 3),
        ([PROVED, Verdict()], Outcome.NOT_PROVED, "not proved: nothing was compared", 3),
        ([PROVED, UNKNOWN], Outcome.NOT_PROVED, "not proved: Redis is down", 3),
        ([UNKNOWN, FAILED, PROVED], Outcome.FAILED, "failed: a gap (and 1 more)", 3),
    ],
)
def test_the_worst_part_decides(parts, outcome, sentence, exit_code):
    verdict = Verdict.combine(parts)
    assert (verdict.outcome, verdict.sentence("all is well")) == (outcome, sentence)
    assert verdict.exit_code() == exit_code


def test_json_has_the_comparisons_and_the_reasons():
    expected = {"outcome": "not_proved", "compared": ["2 spools"], "reasons": ["Redis is down"]}
    assert Verdict.combine([PROVED, UNKNOWN]).to_json() == expected


def test_a_verdict_is_no_boolean():
    with pytest.raises(TypeError):
        bool(FAILED)
