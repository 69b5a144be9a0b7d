"""Seeded viewers vote with both signers and both clients, while their token backend is slow or fails.

Each viewer votes for a choice of their own, so the result shows whose vote has counted, and how often.
"""

import json
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from random import Random

import pytest

from primetime.core.paths import REPO
from primetime.shows import forget_viewer
from tests.support import rotation
from tests.support.poll_studio import Studio, instant
from tests.support.polls import nonzero, recount
from tests.support.python_client import load, viewer_token
from tests.support.viewers import viewer

CHOICES = [f"c{number}" for number in range(40)]
FAILED_CALLS = [None, "Service Unavailable", "<html>502</html>", '{"error":"busy"}']  # None: the call raises
SIGN = """
import { viewerToken } from "./clients/javascript/primetime-token.js"
const [show, ...names] = process.argv.slice(1)
console.log(JSON.stringify(names.map((name) => viewerToken("second", show, name))))
"""


def node(*arguments, given=None):
    done = subprocess.run(["node", *arguments], input=given, cwd=REPO, capture_output=True, text=True, timeout=180)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def draw_phones(random, studio):
    """A phone's backend gives its `answers` in turn, and then repeats the last one."""
    show, first = studio.show, random.randrange(1000)
    names = [viewer(first + number) for number in range(len(CHOICES))]
    signed_in_node = node("--input-type=module", "-e", SIGN, show, *names)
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
        errors = [*node(Path(__file__).with_name("voting_pages.mjs"), url, given=json.dumps(pages)), *in_python]
    return {choice_of(phone): str(error) for phone, error in zip(pages + programs, errors, strict=True) if error}


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.long) for seed in range(1, 10))])
def test_each_vote_counts_once_or_its_client_reports_why_not(seed, server, tmp_path, monkeypatch):
    with Studio(tmp_path, server, monkeypatch, "marked") as studio:
        studio.declare(json.dumps(CHOICES))
        studio.poll("open")
        phones = list(draw_phones(random := Random(f"{rotation.seed}-{seed}"), studio))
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
        result = studio.poll("result", "--output", tmp_path / "notary").data
        remaining = {choice: 1 for choice in counted if choice not in erased.values()}
        assert nonzero(result["votes"]) == recount(tmp_path / "notary") == remaining
