"""The comparison of a page's output with a run."""

import pytest

from tests.support.docs.shown_output import missing_lines

SHOWN = "run 01MB55S6RRHNHXM3SK: ...\n...\n699 checks passed   in 4.8 s\n"


@pytest.mark.parametrize(
    ("printed", "missing"),
    [
        ("run 01ZZ55S6RRHNHXM3AA: sent\nmore\n1,200 checks passed in 10 s", 0),
        ("run 01ZZ55S6RRHNHXM3AA: sent\n1,200 checks failed in 10 s", 1),
        ("1,200 checks passed in 10 s\nrun 01ZZ55S6RRHNHXM3AA: sent", 1),
        ("", 2),
    ],
)
def test_figures_may_differ_but_not_words_or_their_order(printed, missing):
    assert len(missing_lines(SHOWN, printed)) == missing
