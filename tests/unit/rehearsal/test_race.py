"""A burst with choices: new viewers vote in a declared poll, and the lead changes before the first choice wins."""

import json
from collections import Counter
from dataclasses import asdict

import pytest

from primetime.shows.rehearsal.ids import new_run
from primetime.shows.rehearsal.plan import Burst, Plan

VOTES = 20_000
CHOICES = ('Zoé "100%" Lefèvre', "-b", "c\\d", "4")


def burst_of(choices=CHOICES):
    return Burst(new_run(1), Plan("quiz", VOTES, 5, poll="Finale: 50%", choices=choices))


def votes_of(burst):
    return [json.loads(event) for event in burst.events(range(VOTES))]


def ranking(votes):
    counts = Counter(vote["data"]["choice"] for vote in votes)
    return [choice for choice, _ in counts.most_common()]


def test_the_second_choice_leads_at_first_and_the_first_one_wins():
    votes = votes_of(burst_of())
    assert ranking(votes[: VOTES // 3])[0] == CHOICES[1]
    assert ranking(votes) == list(CHOICES)
    assert {vote["data"]["poll"] for vote in votes} == {"Finale: 50%"}


def test_each_run_has_its_own_viewers():
    viewers = {vote["user"] for vote in votes_of(burst_of()) + votes_of(burst_of())}
    assert len(viewers) == 2 * VOTES


@pytest.mark.parametrize("count", [1, 2, 40])
def test_every_choice_gets_votes(count):
    choices = tuple(map(str, range(count)))
    assert set(ranking(votes_of(burst_of(choices)))) == set(choices)


def test_a_saved_run_has_the_same_events():
    burst = burst_of()
    restored = Burst.from_fields(json.loads(json.dumps(asdict(burst))))
    assert restored == burst
    assert restored.event(17) == burst.events(range(20))[17]
