"""The steps towards a first show that are the same on servers and on EC2."""

import json
import shlex
import shutil
import subprocess
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any
from zoneinfo import ZoneInfo

import yaml

from tests.support.docs.documented import block_with, texts
from tests.support.docs.first_show_page import input_for
from tests.support.monitoring import channels
from tests.support.viewers import viewer
from tests.support.waiting import CLUSTER_S, stretch
from tests.support.workstation import Workstation

PROJECT = "tv"
SITE = "vote.show.test"
SHOW = "quiz"
POLL = "final"
TOKEN_KEY = "3f9c1e7a5b2d4f608a1c3e5b7d9f0a2c"
POLLS = "docs/run/polls.md"
DECLARED_POLLS = yaml.safe_load(texts(POLLS, "yaml")[0])
OPEN, CLOSE, RESULT = (line.replace("quiz-20261231", SHOW) for line in block_with(POLLS, "poll open"))
_ISSUE = f"""
new="openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 200"
$new -keyout root.key -out root.pem -subj /CN=root -addext keyUsage=keyCertSign
$new -keyout issuer.key -out issuer.pem -subj /CN=issuer -CA root.pem -CAkey root.key -addext keyUsage=keyCertSign
$new -keyout key.pem -out site.pem -subj /CN={SITE} -CA issuer.pem -CAkey issuer.key \
    -addext basicConstraints=critical,CA:FALSE -addext subjectAltName=DNS:{SITE}$1
cat site.pem issuer.pem >chain.pem
"""


def issue_certificate(folder: Path, *other_names: str) -> None:
    """Write chain.pem and key.pem of the site, and root.pem."""
    others = "".join(f",DNS:{name}" for name in other_names)
    subprocess.run(["sh", "-ec", _ISSUE, "issue", others], cwd=folder, check=True, capture_output=True)


def given_secrets(alerts_url: str) -> dict[str, str]:
    """The values of the secrets that the page sets on both providers."""
    return {
        "collector_token_key": TOKEN_KEY,
        "monitoring_pagerduty_key": channels.PAGERDUTY_KEY,
        "monitoring_slack_url": alerts_url + channels.SLACK_PATH,
        "monitoring_heartbeat_url": alerts_url + channels.HEARTBEAT_PATH,
    }


def type_with_secrets(operator: Workstation, lines: Sequence[str], secrets: Mapping[str, str], issued: Path) -> str:
    """The output of lines of the page, typed with the certificate's files from the folder `issued` at hand."""
    files = [shutil.copy(issued / name, operator.project) for name in ("chain.pem", "key.pem")]
    output = "".join(operator.run(line, given=input_for(line, secrets)) for line in lines)
    for file in files:
        Path(file).unlink()
    return output


def move_show(topology: dict[str, Any], from_now: timedelta) -> None:
    show = topology["shows"][0]
    show["start"] = f"{datetime.now(ZoneInfo(show['time_zone'])) + from_now:%Y-%m-%d %H:%M}"


@contextmanager
def editing(operator: Workstation) -> Iterator[dict[str, Any]]:
    """The topology in an operator's clone, which is saved and committed after the block."""
    file = (
        operator.project / "inventories" / f"{operator.exported.get('PRIMETIME_TOPOLOGY', operator.project_name)}.yml"
    )
    data = yaml.safe_load(file.read_text()) if file.exists() else {}
    yield data
    file.write_text(yaml.safe_dump(data, sort_keys=False))
    operator.run("git add --all", "git commit --quiet --allow-empty --message Change")


def vote(outside: Workstation, issued: Path, votes: list[dict[str, Any]], count: int) -> None:
    """Let new viewers vote at the site with the JavaScript client, and add them to `votes`. A tenth has no token."""
    new = [
        {"user": viewer(number), "choice": "a" if number % 4 else "b", "has_token": number % 10 != 9}
        for number in range(len(votes), len(votes) + count)
    ]
    order = {"url": f"https://{SITE}", "key": TOKEN_KEY, "show": SHOW, "poll": POLL, "votes": new}
    phones = ["timeout", str(stretch(CLUSTER_S)), "node", str(Path(__file__).with_name("phones.mjs"))]
    outside.run(shlex.join(["env", f"NODE_EXTRA_CA_CERTS={issued / 'root.pem'}", *phones]), given=json.dumps(order))
    votes += new


def remove_log_settings(topology: dict[str, Any]) -> None:
    """For a smaller cluster, which has no log store."""
    for key in [key for key in topology.get("settings") or () if key.startswith("logs_")]:
        del topology["settings"][key]
