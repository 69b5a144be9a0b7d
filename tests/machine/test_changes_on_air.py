"""Seeded changes of a collector's settings and secrets on air: a converge is refused, or each vote still counts."""

import copy
import http.client
import json
import random
import socket
import ssl
import subprocess
from datetime import UTC, datetime, timedelta
from itertools import product

import pytest
import yaml

from primetime.inventory.live import live
from primetime.topology import load
from primetime.workflows.credentials.secrets import set_secret
from roles.shipper.deploy import POLLS
from tests.conftest import Cli
from tests.support import seeds
from tests.support.first_show.steps import SITE, issue_certificate
from tests.support.python_client import viewer_token
from tests.support.servers.collector_server import compact, event

pytestmark = pytest.mark.release

NODE, FIRST, SECOND = "edge-1", "collector_token_key", "collector_token_key_2"
PAGE, OTHER_NAME = "https://www.show.test", "old.show.test"


class Evening:
    """A cluster on air. `keys` are those that the backend has, and `names` those of the stored certificate."""

    def __init__(self, folder, draw):
        self.cli, self.folder, self.draw = Cli(folder / "t.yml"), folder, draw
        self.start = datetime.now(UTC) - timedelta(minutes=5)
        times = {"start": f"{self.start:%Y-%m-%d %H:%M}", "time_zone": "UTC", "lasts": "3h", "repeat": "weekly"}
        settings = {"collector_certificate": "given", "collector_tokens": "required", "collector_plain": True}
        self.topology = {
            **{"name": "test-on-air", "provider": "nspawn", "image": "bookworm", "partial": True},
            "shows": [{"name": "quiz", **times, "updates": 100, "within": "5s"}, "gala"],
            "polls": {"final": {"choices": ["a", "b", "c"], "votes_per_viewer": 2}, "semi": {"choices": ["a", "b"]}},
            "settings": settings | {"collector_origins": [PAGE], "collector_token_events": 100_000},
            "groups": {"edge": {"roles": ["collector", "shipper"], "count": 1, "memory_mb": 384}},
        }
        self.keys, self.names = {FIRST: "1" * 32}, [OTHER_NAME]
        self.trust = ssl.create_default_context()
        self._stored_keys, self._stored_names = {}, None

    def write(self):
        """Write the topology, and set the secrets that have changed."""
        self.cli.topology.write_text(yaml.safe_dump(self.topology))
        for name, key in self.keys.items() - self._stored_keys.items():
            set_secret(load(str(self.cli.topology)), name, key)
        if self.names != self._stored_names:
            issue_certificate(self.folder, *self.names)
            self.trust.load_verify_locations(self.folder / "root.pem")
            files = [str(self.folder / name) for name in ("chain.pem", "key.pem")]
            words = ["bin/primetime", "certificate", "set", *files, "-t", str(self.cli.topology)]
            subprocess.run(words, cwd=self.cli.repository, check=True, capture_output=True)
        self._stored_keys, self._stored_names = dict(self.keys), list(self.names)

    def list_votes(self):
        """(key, show, origin, name) for each vote that the declaration admits."""
        shows = [f"quiz-{self.start:%Y%m%d}", *(show for show in self.topology["shows"] if isinstance(show, str))]
        origins = self.topology["settings"]["collector_origins"]
        return set(product(self.keys.values(), shows, origins, [SITE, *self.names]))

    def is_accepted(self, address, key, show, origin, name):
        """Whether a page of this origin sees that its vote was accepted."""
        phone = http.client.HTTPConnection(name)
        try:
            phone.sock = self.trust.wrap_socket(socket.create_connection((address, 8443), 30), server_hostname=name)
            path = f"/events?t={viewer_token(key, show, '*', 3600)}"
            phone.request("POST", path, compact([event(show=show)]), {"Origin": origin})
            response = phone.getresponse()
            return (response.status, response.getheader("Access-Control-Allow-Origin")) == (204, origin)
        except ssl.SSLError:
            return False
        finally:
            phone.close()

    def list_ballots(self):
        """(poll, choice, place) by the file from which the shipper publishes the polls."""
        ballots = set()
        for name, poll in json.loads(self.cli.ssh(NODE, "cat", POLLS))["polls"].items():
            ballots |= set(product([name], poll["choices"], range(poll["votes_per_viewer"])))
        return ballots

    def word(self):
        return f"w{self.draw.getrandbits(128):032x}"


def move_series(evening):
    """The same evening is on air, but tonight's date would have the name of no broadcast."""
    evening.topology["shows"][0].pop("repeat")


# Each is refused with this text, or is free.
CHANGES = {
    "add a show": (lambda e: e.topology["shows"].append(e.word()[:9]), ""),
    "add a poll": (lambda e: e.topology["polls"].update({e.word()[:9]: {"choices": ["x", "y"]}}), ""),
    "add a choice": (lambda e: e.topology["polls"]["semi"]["choices"].append(e.word()[:9]), ""),
    "add an origin": (lambda e: e.topology["settings"]["collector_origins"].append(f"https://{e.word()}.test"), ""),
    "add a name": (lambda e: e.names.append(f"{e.word()}.show.test"), ""),
    "add the second key": (lambda e: e.keys.setdefault(SECOND, e.word()), ""),
    "remove a show": (lambda e: e.topology["shows"].remove("gala"), "take the show gala"),
    "end the series": (move_series, "early"),
    "remove a poll": (lambda e: e.topology["polls"].pop("semi"), "take the poll semi"),
    "remove a choice": (lambda e: e.topology["polls"]["final"]["choices"].remove("c"), "take the choice c"),
    "allow fewer votes": (lambda e: e.topology["polls"]["final"].pop("votes_per_viewer"), "take further votes"),
    "replace the origin": (lambda e: e.topology["settings"].update(collector_origins=["https://x.test"]), "the origin"),
    "remove a name": (lambda e: e.names.remove(OTHER_NAME), f"take the name {OTHER_NAME}"),
    "replace a key": (lambda e: e.keys.update({e.draw.choice(sorted(e.keys)): e.word()}), "take a key"),
    "end plain HTTP": (lambda e: e.topology["settings"].update(collector_plain=False), "take the public port 8080"),
    "shrink the bodies": (lambda e: e.topology["settings"].update(collector_body_max_kb=64), "restart"),
}


@pytest.mark.parametrize("seed", seeds.fixed_and_new([], 1))
def test_a_converge_is_refused_or_each_vote_still_counts(tmp_path, seed):
    evening = Evening(tmp_path, random.Random(seed))
    evening.write()
    with evening.cli.converged() as cli:
        address = live(load(str(cli.topology))).located[NODE].address
        votes, ballots = evening.list_votes(), evening.list_ballots()
        for name in evening.draw.sample(sorted(CHANGES), len(CHANGES)):
            change, refusal = CHANGES[name]
            before = copy.deepcopy((evening.topology, evening.keys, evening.names))
            change(evening)
            evening.write()
            done = cli.run("converge", check=False)
            assert done.returncode == bool(refusal) and refusal in done.stderr, f"{name}: {done.stderr}"
            if refusal:
                evening.topology, evening.keys, evening.names = before
            votes |= evening.list_votes()
            assert [vote for vote in votes if not evening.is_accepted(address, *vote)] == [], name
            assert ballots <= (ballots := evening.list_ballots()), name

        evening.keys[FIRST] = evening.word()
        evening.write()
        cli.run("converge", "--during-show")
        assert not all(evening.is_accepted(address, *vote) for vote in votes)
