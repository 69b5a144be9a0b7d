"""What a poll's records say: its window, state and corrections, and the leaders of a tally."""

from dataclasses import replace

import pytest

from primetime.core.poll_spec import PollSpec
from primetime.data.storage.polls import records
from primetime.data.storage.polls.records import CLOSED, NEVER_MS, OPENED, FinalResult, Mark, Poll
from primetime.data.storage.polls.tally import FaultyVotes, Tally

SPEC = PollSpec({"a": "Anna", "b": "Ben"}, "Who wins?")
OPENING = Mark(100, SPEC, given_ms=100)
CLOSING = Mark(200, SPEC, given_ms=200)
RESULT = FinalResult(OPENING, CLOSING, Tally({"a": 7, "b": 0}), 300, "", (), {})


def poll(opened=OPENING, closed=CLOSING, spec=SPEC, **more):
    return Poll("quiz", "final", spec, opened, closed, **more)


def tally(*numbers):
    return Tally(dict(zip("abcde", numbers, strict=False)))


@pytest.mark.parametrize(
    ("votes", "leaders", "ties", "places"),
    [
        ((0, 0), "", ["ab"], {}),
        ((1, 0), "a", [], {}),
        ((1, 1), "ab", ["ab"], {1: "ab"}),
        ((2, 5, 2, 5, 1), "bd", ["bd", "ac"], {1: "bd", 3: "ac"}),
    ],
)
def test_leaders_and_places_need_a_vote(votes, leaders, ties, places):
    counted = tally(*votes)
    assert (counted.leaders, counted.ties) == (list(leaders), list(map(list, ties)))
    assert counted.shared_places == {place: list(choices) for place, choices in places.items()}


@pytest.mark.parametrize(
    ("votes", "more", "could_change"),
    [
        ((5, 3), {"b": 1}, False),
        ((5, 3), {"b": 2}, True),
        ((5, 3), {"a": 9}, False),
        ((5, 5), {"a": 1}, True),
        ((5, 5), {"a": 0}, False),
    ],
)
def test_further_votes_could_change_the_leaders_if_they_make_or_break_a_tie(votes, more, could_change):
    assert tally(*votes).could_change_with(more) is could_change


@pytest.mark.parametrize(
    ("gains", "losses", "could_decide"),
    [
        ({"b": 2}, {}, False),
        ({"b": 2, "": 1}, {}, True),
        ({"b": 2}, {"a": 1}, True),
        ({"b": 2}, {"c": 1}, False),
        ({"": 2}, {}, False),
    ],
)
def test_unknown_choices_and_the_leaders_losses_count_for_each_rival(gains, losses, could_decide):
    assert FaultyVotes(gains, losses).could_decide(tally(5, 2, 1)) is could_decide


@pytest.mark.parametrize(
    ("marks", "window"),
    [((OPENING, CLOSING), (100, 200)), ((None, None), (0, NEVER_MS)), ((Mark(0, SPEC), CLOSING), (0, 200))],
)
def test_a_window_includes_its_opening_and_excludes_its_closing(marks, window):
    own = poll(*marks)
    first, last = window
    assert own.window[:2] == window and own.opened_ms == (first or None)
    assert list(map(own.window.includes, (first - 1, first, last - 1, last))) == [False, True, True, False]


@pytest.mark.parametrize(
    ("own", "states"),
    [
        (poll(None, None), "unopened unopened unopened unopened"),
        (poll(closed=None), "unopened open open open"),
        (poll(), "closing closing closing closed"),
        (poll(closed=Mark(200, SPEC, revision=1)), "unopened open open closed"),
        (poll(closed=Mark(200, SPEC, revision=1, grace=True)), "closing closing closing closed"),
        (poll(result=RESULT), "final final final final"),
    ],
)
def test_the_state_changes_at_the_millisecond_of_a_mark(own, states):
    assert " ".join(map(own.state, (99, 100, 199, 200))) == states


@pytest.mark.parametrize(
    ("declared", "now_ms", "has_token", "sees_question", "sees_votes"),
    [
        ({}, 99, False, False, False),
        ({}, 99, True, True, True),
        ({"preview": True}, 99, False, True, False),
        ({}, 200, False, True, False),
        ({"counts": "live"}, 100, False, True, True),
        ({"counts": "after_close"}, 199, False, True, False),
        ({"counts": "after_close"}, 200, False, True, True),
    ],
)
def test_phones_see_question_and_votes_only_when_the_poll_allows_it(
    declared, now_ms, has_token, sees_question, sees_votes
):
    own = poll(closed=Mark(200, SPEC, revision=1), spec=replace(SPEC, **declared))
    answer = own.answer(now_ms, {"a": 1}, has_token=has_token)
    assert (bool(answer["question"]), answer["votes"]) == (sees_question, {"a": 1} if sees_votes else None)


@pytest.mark.parametrize(("result", "votes"), [(None, {"a": 1}), (RESULT, {"a": 7, "b": 0})])
def test_a_result_replaces_the_live_votes(result, votes):
    answer = poll(result=result).answer(400, {"a": 1}, has_token=True)
    assert (answer["votes"], answer["final"], answer["revision"]) == (votes, bool(result), 0)


@pytest.mark.parametrize(
    ("tokens", "is_authenticated"),
    [
        ([], None),
        ([("required",), ("marked",)], True),
        ([("required",), ()], None),
        ([("required", "off"), ()], False),
    ],
)
def test_voters_were_authenticated_only_if_each_mark_says_so(tokens, is_authenticated):
    never_opened = Mark(0, SPEC)
    marks = [never_opened, *(Mark(100, SPEC, tokens=modes) for modes in tokens)]
    assert poll(marks=tuple((OPENED, mark) for mark in marks)).is_authenticated is is_authenticated


@pytest.mark.parametrize(
    ("revision", "unread", "is_certain"), [(0, (), True), (0, ("Redis",), False), (1, ("Redis",), True)]
)
def test_redis_can_override_only_a_plain_mark_that_has_not_read_it(revision, unread, is_certain):
    assert Mark(100, SPEC, revision=revision, unread=unread).is_certain is is_certain


@pytest.mark.parametrize(
    ("marks", "corrections"),
    [
        ([(100, 90, 0), (95, 90, 0)], []),
        ([(100, 100, 1)], []),
        ([(100, 150, 1)], [(None, 100)]),
        ([(100, 100, 0), (150, 150, 1)], [(100, 150)]),
        ([(0, 0, 0), (100, 150, 1)], [(None, 100)]),
    ],
)
def test_a_correction_is_a_decision_that_states_or_moves_a_time(marks, corrections):
    own = tuple(
        (OPENED, Mark(at_ms, SPEC, given_ms=given_ms, revision=revision)) for at_ms, given_ms, revision in marks
    )
    assert [each[1:3] for each in poll(marks=own).corrections] == corrections


def stored(values, name="final"):
    return {
        key: text for each, value in values.items() for key, text in records.record("quiz", name, each, value).items()
    }


def parsed(values):
    return records.parse_polls(stored(values))["quiz", "final"]


def test_the_earliest_plain_mark_counts_until_a_later_revision_overrides_it():
    plain = {"opened-100": OPENING, "opened-120": Mark(120, SPEC)}
    decided = {"opened-130-2": Mark(130, SPEC, revision=2), "opened-90-1": Mark(90, SPEC, revision=1)}
    assert [(each.opened_ms, each.revision) for each in map(parsed, (plain, plain | decided))] == [(100, 0), (130, 2)]


def test_the_opening_has_the_declaration_and_a_result_has_its_own_marks():
    other = Mark(150, PollSpec({"c": "Cyd"}))
    assert parsed({"opened-100": OPENING, "closed-150": other}).spec == SPEC
    assert parsed({"closed-150": other}).spec == other.spec
    assert parsed({"closed-150": other, "result": RESULT}).marks == ((OPENED, OPENING), (CLOSED, CLOSING))


def test_rounds_follow_their_numbers_and_other_records_are_skipped():
    own = {name: text for n in (1, 2, 10) for name, text in poll(round=n).record("opened-100", OPENING).items()}
    others = stored({"revision-1": "", "x.opened-5": "", "token-ab": ""})
    assert list(own)[:2] == ["quiz:final:opened-100", "quiz:final:2.opened-100"]
    assert [each.round for each in records.parse_polls(own | others)["quiz", "final"].rounds] == [1, 2, 10]


def test_a_name_may_have_colons():
    assert list(records.parse_windows(stored({"opened-100": OPENING}, name="a:b"))) == [("quiz", "a:b")]


@pytest.mark.parametrize(
    ("name", "is_plain"), [("opened-1", True), ("2.closed-1", True), ("closed-1-2", False), ("revision-1", False)]
)
def test_only_an_opening_or_closing_without_a_revision_is_plain(name, is_plain):
    assert records.is_plain_mark(f"quiz:final:{name}") is is_plain


def test_a_revoked_token_reads_nothing():
    names = ("token-a", "token-b", "revoked-b", "revision-a")
    assert records.parse_tokens(stored(dict.fromkeys(names, ""))) == {"a": "quiz"}


def test_a_result_keeps_the_corrections_that_preceded_it():
    marks = ((OPENED, Mark(90, SPEC)), (OPENED, OPENING), (CLOSED, CLOSING))
    assert parsed({"result": FinalResult(OPENING, CLOSING, RESULT.tally, 300, "", (), {}, marks)}).marks == marks
