"""Seeded viewers vote with both clients, through a real collector and into the count."""

import json
import subprocess
import sys
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from random import Random

import pytest

from primetime.core.paths import REPO
from primetime.data.storage.polls.tally import KINDS
from primetime.shows.erasure import forget_viewer
from tests.support import seeds
from tests.support.faulty_votes import MISTAKES
from tests.support.poll_studio import Studio, instant
from tests.support.polls import nonzero, recount
from tests.support.python_client import load, viewer_token
from tests.support.viewers import viewer
from tests.support.waiting import wait_for

CHOICES = [f"c{number}" for number in range(40)]
FAILED_CALLS = [None, "Service Unavailable", "<html>502</html>", '{"error":"busy"}']  # None: the call raises
SIGN = """
import { viewerToken } from "./clients/javascript/primetime-token.js"
const [show, ...names] = process.argv.slice(1)
console.log(JSON.stringify(names.map((name) => viewerToken("second", show, name))))
"""


def run(*command, given=None):
    done = subprocess.run(command, input=given, cwd=REPO, capture_output=True, text=True, timeout=180)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def draw_phones(random, studio):
    """A phone's backend gives its `answers` in turn, and then repeats the last one."""
    show, first = studio.show, random.randrange(1000)
    names = [viewer(first + number) for number in range(len(CHOICES))]
    signed_in_node = run("node", "--input-type=module", "-e", SIGN, show, *names)
    for number, (name, choice) in enumerate(zip(names, CHOICES, strict=True)):
        way = ("header", "address", "beacon")[number % 3]
        good = random.choice([viewer_token("first", show, name), signed_in_node[number]]) + random.choice(["", "\n"])
        invalid = [
            "",
            "Unauthorized",
            viewer_token("unknown", show, name),
            viewer_token("first", show, name, -5),
            viewer_token("first", show, "guest"),
            viewer_token("first", studio.last_week, name),
        ]
        is_hopeless = way != "beacon" and number % 7 == 0
        # A beacon gets no answer, so only the next page could repair an invalid token.
        faults = random.sample(FAILED_CALLS, 1) if way == "beacon" else random.sample(FAILED_CALLS + invalid, 2)
        vote = {"show": show, "pos_ms": 1, "user": name, "type": "vote", "data": {"poll": "final", "choice": choice}}
        others = [vote | {"user": "nobody"}, vote | {"show": studio.last_week, "type": "open"}]
        yield {
            "way": way,
            "is_hopeless": is_hopeless,
            "answers": [*faults[: random.randrange(3)], random.choice(invalid) if is_hopeless else good],
            "delay_s": random.choice([0, 0, 0.3]),
            "others": random.sample(others, random.randrange(3)),
            "vote": vote,
        }


def vote_in_python(module, url, phone, folder):
    answers = list(phone["answers"])

    def token():
        answer = answers.pop(0) if answers[1:] else answers[0]
        time.sleep(phone["delay_s"])
        if answer is None:
            raise OSError("the backend is down")
        return answer

    with module.Client([url], str(folder / f"{choice_of(phone)}.db"), token=token) as client:
        for event in phone["others"]:
            client.send(event)
        return client.save(phone["vote"]).exception(120)


def choice_of(phone):
    return phone["vote"]["data"]["choice"]


def vote_at_once(phones, url, folder):
    """Choice → the error that its client has reported."""
    programs, module = [phone for phone in phones if phone["way"] == "header"], load()
    pages = [phone for phone in phones if phone not in programs]
    with ThreadPoolExecutor(len(programs)) as pool:
        in_python = pool.map(lambda phone: vote_in_python(module, url, phone, folder), programs)
        errors = [*run("node", Path(__file__).with_name("voting_pages.mjs"), url, given=json.dumps(pages)), *in_python]
    return {choice_of(phone): str(error) for phone, error in zip(pages + programs, errors, strict=True) if error}


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.release) for seed in range(1, 10))])
def test_each_vote_counts_once_or_its_client_reports_why_not(seed, server, tmp_path, monkeypatch):
    """Token backends are slow or fail. Each viewer has a choice of their own, which shows whose vote has counted."""
    with Studio(tmp_path, server, monkeypatch, "marked") as studio:
        studio.declare(json.dumps(CHOICES))
        studio.poll("open")
        phones = list(draw_phones(random := Random(f"{seeds.seed}-{seed}"), studio))
        errors = vote_at_once(phones, f"http://127.0.0.1:{studio.members['collector-1'].settings.port}", tmp_path)
        instant()
        studio.ship()
        counted = {choice: 1 for choice in CHOICES if choice not in errors}
        assert studio.live() == counted
        assert set(errors) == {choice_of(phone) for phone in phones if phone["is_hopeless"]}
        assert all("unverified and does not count" in error for error in errors.values())

        erased = {phone["vote"]["user"]: choice_of(phone) for phone in random.sample(phones, 14)}
        forget_viewer.from_hbase(studio.hbase, forget_viewer.find_events(studio.hbase, erased, len))
        studio.poll("close")
        result = studio.poll("result", "--as-counted", "--output", tmp_path / "notary").data
        remaining = {choice: 1 for choice in counted if choice not in erased.values()}
        assert nonzero(result["votes"]) == recount(tmp_path / "notary") == remaining


class Audience:
    """Draws visits, and keeps a tally of its own: by the order in which viewers act, not by positions and ids."""

    def __init__(self, random, show, places):
        self.random, self.show, self.places = random, show, places
        self.votes, self.uncounted, self.outcomes, self.copies = Counter(), Counter(), [], 0

    def draw_visit(self, own_way, is_guest):
        random, user, taken, steps = self.random, viewer(len(self.outcomes)), [None] * self.places, []
        ways = ["plain", "reload"] if is_guest else ["plain", "reload", "misspelt", own_way]
        ways += random.choices(ways, k=random.randrange(4))
        for way in random.sample(ways, len(ways)):
            choice, pos_ms = random.choice("abc"), random.randrange(3) * 1000
            if way == "misspelt":
                kind, spoil = random.choice(list(MISTAKES.values()))
                vote = {"show": self.show, "pos_ms": pos_ms, "user": user, "type": "vote"}
                steps.append({"way": way, "event": spoil(vote | {"data": {"poll": "final", "choice": choice}})})
                self.uncounted[kind] += 1
                continue
            place = None if None in taken and random.random() < 0.6 else random.randint(1, self.places)
            steps.append({"way": way, "choice": choice, "place": place, "pos_ms": pos_ms})
            self.copies += way == "second page"  # which sends the vote without a token
            self.uncounted["unverified"] += is_guest or way == "second page"
            if not is_guest:
                index = place - 1 if place else taken.index(None)
                self.uncounted["replaced"] += taken[index] is not None
                taken[index] = choice
        self.votes.update(filter(None, taken))
        self.outcomes.append((len(steps) if is_guest else 0, taken.count(None)))
        return {"user": user, "token": not is_guest and viewer_token("first", self.show, user), "steps": steps}


@pytest.mark.parametrize("seed", [0, 1, *(pytest.param(seed, marks=pytest.mark.release) for seed in range(2, 12))])
def test_every_acknowledged_vote_is_in_exactly_one_number(seed, server, tmp_path, monkeypatch):
    """With several votes, misspelt votes, guests, reloads, a second page and a fork."""
    with Studio(tmp_path, server, monkeypatch, "marked") as studio:
        audience = Audience(Random(f"{seeds.seed}-{seed}"), studio.show, (3, 1, 20)[seed % 3])
        studio.declare(f"{{choices: [a, b, c], votes_per_viewer: {audience.places}}}")
        studio.poll("open")
        studio.ship()
        nginx, path, reports = studio.members["collector-1"], f"/polls/{studio.show}/final", []
        wait_for(lambda: '"state":"open"' in nginx.request("GET", path).text, "the published poll")
        published = json.loads(nginx.request("GET", path).text)
        for program, own_way, viewers in (
            (["node", Path(__file__).with_name("voting_visits.mjs")], "second page", 24),
            ([sys.executable, "-m", "tests.wire.polls.voting_visits"], "fork", 8),
        ):
            visits = [audience.draw_visit(own_way, is_guest=number % 4 == 0) for number in range(viewers)]
            reports += run(*program, f"http://127.0.0.1:{nginx.settings.port}", given=json.dumps([published, visits]))
        assert [(len(report["errors"]), report["left"]) for report in reports] == audience.outcomes
        instant()
        acknowledged = len(set(nginx.stored())) + audience.copies
        studio.ship()
        studio.poll("close")
        result = studio.poll("result", "--as-counted", "--output", tmp_path / "notary").data
        assert nonzero(result["votes"]) == studio.live() == recount(tmp_path / "notary") == audience.votes
        assert Counter({kind: result[kind] for kind in KINDS}) == audience.uncounted
        assert audience.votes.total() + audience.uncounted.total() == acknowledged
