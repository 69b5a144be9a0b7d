"""Types docs/start/second-screen.md with the keys of docs/run/first-show.md. Chromium is the phone.

Then the cluster loses all its data, and docs/repair/total-loss.md is typed. The tests depend on their order.
"""

import json
import re
import shlex
import shutil
import ssl
import time
from collections.abc import Iterator
from contextlib import ExitStack
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
import yaml

from primetime.core.event import ulid
from primetime.core.paths import REPO
from primetime.core.shows.viewer_tokens import sign_token
from tests.support.browser import chromium
from tests.support.docs import first_show_page
from tests.support.docs.documented import block_with, texts, typed
from tests.support.docs.shown_output import assert_shown
from tests.support.first_show import steps
from tests.support.hosts.lost_tables import empty_tables_command
from tests.support.monitoring.channels import channels
from tests.support.second_screen import Phone
from tests.support.servers import seaweedfs
from tests.support.waiting import CLUSTER_S, LostEvent, wait_for
from tests.support.workstation import Workstation

pytestmark = [
    *(pytest.mark.release, pytest.mark.random_order(disabled=True)),
    pytest.mark.needs("chromium", "chromedriver", "certutil", "ffmpeg"),
]

PAGE, NAME, PREFIX, PLAY = "docs/start/second-screen.md", "test-screen", "10.47.197", "play.show.test"
HERE, NAMES = f"{PREFIX}.1", dict.fromkeys((PLAY, steps.SITE), f"{PREFIX}.11")
OWN = {r"(?<!/)second-screen": NAME, r"example\.org": "show.test", r"10\.88\.0": PREFIX, "/path/to/clone": "~/clone"}
LOSS_PAGE, TOKEN_KEY = "docs/repair/total-loss.md", "collector_token_key"
CLIP = "Backstage with the teams"
KEPT_SHOW, DELETED_SHOW, FORGOTTEN = "gala", "news", "anna-karenina"
BACKUP_CONFIG, SHOW_FILES = "/etc/primetime/backup/config.json", "/var/lib/primetime-shows/"
REDIS, WAREHOUSE = "/var/lib/primetime-redis/", "/var/lib/primetime-warehouse/"


def own(text: str) -> str:
    for written, replacement in OWN.items():
        text = re.sub(written, replacement, text)
    return text


class Walk(ExitStack):
    """A reader of the page. `lines` are those that they have typed."""

    phone: Phone
    kept_events: dict[str, list[str]]  # by show
    closed_at: str  # of the poll that the last backup has as open

    def __init__(self, folder: Path) -> None:
        super().__init__()
        self.folder, self.lines, self.codes = folder, set[str](), dict[str, str]()
        self.reader = Workstation(folder / "first", NAME)
        self.reader.resolve(NAMES)
        for part in ("clients", "examples"):  # pip builds in the source's folder
            shutil.copytree(REPO / part, self.reader.home / "clone" / part)
        steps.issue_certificate(folder, PLAY)
        (self.reader.home / ".curlrc").write_text(f"cacert = {folder / 'root.pem'}\nnoproxy = *\n")

    def type(self, *lines: str, code: int = 0) -> str:
        self.lines.update(lines)
        return self.reader.run(*map(own, lines), code=code)

    def ssh(self, node: str, script: str) -> str:
        return self.reader.run(f"primetime ssh {node} -- sh -ec {shlex.quote(script)}")

    def sql(self, query: str) -> list[str]:
        return self.reader.run(f"primetime warehouse sql --csv {shlex.quote(query)} 2>/dev/null").splitlines()[1:]

    def events(self, show: str, code: int | None = 0) -> list[str]:
        return re.findall(r"(?m)^\{.*", self.reader.run(f"primetime events {show}", code=code))

    def post_votes(self, show: str, *users: str) -> list[str]:
        """Vote with tokens, and return the events once HBase and the warehouse have them."""
        key = self.reader.run("primetime app run -- printenv TOKEN_KEY").split()[-1].encode()
        now_s, events = int(time.time()), []
        self.reader.run(f"primetime poll open {show} final --yes")
        for number, user in enumerate(users):
            event = {"id": ulid(now_s * 1000, number), "show": show, "pos_ms": number, "user": user, "type": "vote"}
            events.append(json.dumps(event | {"data": {"poll": "final", "choice": "a"}}))
            token = sign_token(key, show.encode(), user.encode(), now_s + 3600).decode()
            self.reader.run(f"curl -fsS 'https://{steps.SITE}/events?t={token}' --json @-", given=f"[{events[-1]}]")
        wait_for(lambda: self.events(show, None) == events, "all votes are in HBase", CLUSTER_S, LostEvent)
        check = f"primetime warehouse check {show}"
        wait_for(
            lambda: self.reader.json(check, None).get("rows") == len(users), "all are in SQL", CLUSTER_S, LostEvent
        )
        return events

    def add_production_keys(self) -> None:
        """The stand-ins of S3 and of the alert channels listen in the hosts' network, which `up` creates."""
        (self.folder / "s3").mkdir()
        s3 = self.enter_context(seaweedfs.running(self.folder / "s3", HERE))
        s3.client().create_bucket(Bucket="company-backups")
        alerts = (
            f"http://{HERE}:{self.enter_context(channels(ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), HERE)).http_port}"
        )
        production = first_show_page.filled_in(first_show_page.SERVERS, {first_show_page.KEY: self.reader.key})
        production["notify"]["pagerduty"] = {"url": f"{alerts}/v2/enqueue"}
        production["backup"]["endpoint"] = s3.url
        with steps.editing(self.reader) as topology:
            del topology["backup"], topology["notify"]
            topology |= {key: production[key] for key in production.keys() - {*topology, "controllers", "ssh"}}
            topology["shows"] += [KEPT_SHOW, DELETED_SHOW]
        secrets = steps.given_secrets(alerts) | {"backup_aws_keys": f"{seaweedfs.KEY_ID}:{seaweedfs.SECRET}"}
        for name in secrets.keys() - {"collector_token_key"}:  # which nobody needs to know
            self.reader.run(f"primetime secret set {name}", given=secrets[name])
        self.reader.run("primetime backup key >/dev/null", "primetime up --yes")

    def remove_hosts(self) -> None:
        with steps.editing(self.reader) as topology:
            was_protected = topology.pop("protect_data", False)
        if was_protected:
            self.reader.run("primetime up --yes", code=None)
        self.type(*block_with(PAGE, "primetime down"))


@pytest.fixture(scope="module")
def walk(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Walk]:
    with Walk(tmp_path_factory.mktemp("t")) as made:
        yield made


def ready_lines(walk: Walk) -> dict[str, Any]:
    return {line["check"]: line for line in walk.reader.json("primetime show ready quiz --no-trial", code=3)["checks"]}


def test_the_page_creates_hosts_that_lack_no_key_of_a_real_show(walk: Walk) -> None:
    walk.type(*block_with(PAGE, "primetime init"), "git init --quiet", "echo '*.pem' >>.gitignore")
    with steps.editing(walk.reader) as topology:
        topology.clear()
        topology |= yaml.safe_load(own(texts(PAGE, "yaml")[0]))
        steps.move_show(topology, timedelta(days=3))
    for name in ("chain.pem", "key.pem"):
        shutil.copy(walk.folder / name, walk.reader.project)
    walk.callback(walk.remove_hosts)
    walk.type(*block_with(PAGE, "app deploy")[:-2])
    walk.add_production_keys()
    plan = walk.reader.run("primetime plan")
    assert "1 web host is needed" in plan and "still lacks" not in plan and "warning" not in plan


def test_it_is_no_go_until_the_app_is_deployed(walk: Walk) -> None:
    walk.type(block_with(PAGE, "app deploy")[-2])
    lines = ready_lines(walk)
    assert (lines["app"]["state"], lines["app"]["detail"]) == ("failed", f"https://{PLAY}/up answers 503")
    assert lines["web"]["state"] == "failed"


def test_the_deployed_app_is_ready_under_its_name(walk: Walk) -> None:
    assert f"https://{PLAY}" in walk.type(block_with(PAGE, "app deploy")[-1])
    walk.reader.run("primetime backup")
    walk.reader.run("primetime secret keep --to ../safe")
    printed = walk.type(*block_with(PAGE, "show ready"), code=3)
    assert re.findall(r"(?m)^(\w+) +failed", printed) == ["drill"]  # test_first_show_on_servers.py has that
    assert_shown(PAGE, printed.replace("show.test", "example.org"), "web host")


def test_a_friend_opens_a_clip(walk: Walk) -> None:
    printed = walk.type(*block_with(PAGE, "signal mark"), *block_with(PAGE, "poll open"))
    walk.codes |= re.findall(r"(?m)^(ann|ben): (\w+)", printed)
    sound, root = walk.reader.project / "marked.wav", walk.folder / "root.pem"
    browser = walk.enter_context(chromium(walk.folder / "phone", microphone=sound, names=NAMES, root=root))
    browser.emulate(390, 844, "dark", "reduce")
    walk.phone = Phone(browser, f"https://{PLAY}")
    walk.phone.log_in("ben", walk.codes["ben"])
    walk.phone.tap(CLIP)
    walk.phone.wait_for_text("clips", "opened")
    walk.phone.log_out()


def test_a_viewer_hears_the_show_and_votes(walk: Walk) -> None:
    walk.phone.log_in("ann", walk.codes["ann"])
    walk.phone.tap("Show my suggestions")
    walk.phone.wait_for_text("suggestions", "Nothing yet")
    walk.phone.listen_until_asked("Who should win tonight?")
    walk.phone.vote("Team Berlin")


def test_forged_events_change_neither_result_nor_suggestion(walk: Walk) -> None:
    def stored() -> list[str]:
        query = "select concat_ws('/', viewer, type, verified, pos_ms >= 20000) from events"
        return sorted(re.findall(r"\w+/\w+/\w/\w", walk.reader.run(f'primetime warehouse sql "{query}"')))

    walk.type(*block_with(PAGE, "curl"))
    wait_for(lambda: len(stored()) == 4, "all events are in the warehouse", CLUSTER_S, LostEvent)
    assert stored() == ["ann/vote/t/t", "ben/open/f/t", "ben/open/t/f", "ben/vote/f/t"]
    printed = walk.type(*block_with(PAGE, "poll close"))
    assert "Team Berlin (a) wins with 1 of 1" in printed and " 1 unverified" in printed
    assert "song" not in printed
    assert_shown(PAGE, printed, "backstage")
    walk.phone.wait_for_text("state", "Final result")
    assert walk.phone.text("choices") == "Team Berlin Your vote here · 100.0 % Team Hamburg 0.0 %"
    walk.phone.tap("Show my suggestions")
    walk.phone.wait_for_text("suggestions", CLIP)
    walk.phone.save_screenshot("result")
    assert walk.phone.text("suggestions") == f"{CLIP} 1 friend"


def test_a_host_takes_a_backup_only_when_one_is_due(walk: Walk) -> None:
    def run_job(every_s: int) -> list[int]:
        """The number of events in each backup, after a run with this period."""
        period = f"""sed -Ei 's/"every_s": ?[0-9]+/"every_s": {every_s}/' {BACKUP_CONFIG}"""
        log = "journalctl --no-pager -u primetime-backup"
        walk.ssh("store-1", f"{period}; systemctl start primetime-backup || {{ {log}; false; }}")
        return sorted(backup["events"] for backup in walk.reader.json("primetime backup list")["backups"])

    ben, _, cleo = walk.post_votes(KEPT_SHOW, "ben", FORGOTTEN, "cleo")
    walk.kept_events = {"quiz": walk.events("quiz"), KEPT_SHOW: [ben, cleo]}
    walk.post_votes(DELETED_SHOW, "ben")
    (walk.reader.home / "friends.csv").write_text(f"ben,cleo\nben,{FORGOTTEN}\n")
    (walk.reader.home / "rundown.csv").write_text("from,to,name\n0:00,5:00,Welcome\n")
    walk.reader.run("primetime audience friends ~/friends.csv")
    walk.reader.run(f"primetime show audience {KEPT_SHOW} --rundown ~/rundown.csv")

    sizes = run_job(every_s=1)
    assert sizes[-1] == 8 + len(walk.events("drill"))
    assert run_job(every_s=10**9) == sizes
    assert "primetime_backup_success" in walk.ssh("store-1", "cat /etc/primetime/base/exporter/backup-job.prom")


def test_a_forgotten_viewer_leaves_the_files_of_redis_and_the_warehouse(walk: Walk) -> None:
    def hosts_with_the_name() -> list[str]:
        folders = {"collector-1": REDIS, "store-1": WAREHOUSE}
        return [node for node, path in folders.items() if path in walk.ssh(node, f"grep -rl {FORGOTTEN} {path} || :")]

    assert hosts_with_the_name() == ["collector-1", "store-1"]
    remains = walk.reader.json(f"primetime forget {FORGOTTEN} --yes")["remains"]
    assert "backups in s3://company-backups/shows" in remains[0]
    assert hosts_with_the_name() == []


def test_a_show_is_deleted_and_then_all_data_is_lost(walk: Walk) -> None:
    """The operator's record of erasures is lost too, so only the bucket knows them. So is the key of the tokens."""
    printed = walk.reader.run(*(line.replace("/media/safe", "~/safe") for line in block_with(LOSS_PAGE, "secret keep")))
    assert_shown(LOSS_PAGE, printed, "FOLDER/backup.key")
    closed_ms = walk.reader.json(f"primetime poll close {KEPT_SHOW} final --yes")["closed_ms"]
    walk.closed_at = datetime.fromtimestamp(closed_ms / 1000, UTC).isoformat()
    walk.reader.run(f"primetime poll close {DELETED_SHOW} final --yes")  # its vote has put it on air
    with steps.editing(walk.reader) as topology:
        topology["shows"].remove(DELETED_SHOW)
    walk.reader.run("primetime converge", f"primetime show delete {DELETED_SHOW} --yes")
    walk.reader.run(f"sed -i '/^{TOKEN_KEY}:/d' ~/.primetime/secrets/{NAME}.secrets")

    walk.ssh("collector-1", "systemctl stop primetime-collector primetime-shipper primetime-redis")
    walk.ssh("collector-1", f"find /var/spool/primetime/ {REDIS} -mindepth 1 -delete")
    walk.ssh("store-1", f"systemctl stop primetime-warehouse; find {WAREHOUSE} {SHOW_FILES} -mindepth 1 -delete")
    walk.reader.run(empty_tables_command(f"inventories/{NAME}.yml"), "rm -r ~/.primetime/erasures")
    assert walk.events(KEPT_SHOW, None) == []


def follow_differences(walk: Walk, printed: str) -> None:
    """Type the commands with which `restore` ends."""
    printed = printed.replace(f" -t {NAME}", "")  # it is the project's default
    assert_shown(LOSS_PAGE, printed, "not as before")
    commands = re.findall(r"(?m)^not as before: .*? with (primetime [^,\n]+)", printed)
    set_key, close, *rebuilds = commands
    assert ready_lines(walk)["secrets"]["state"] == "failed"
    walk.reader.run(f"{close.replace('TIME', walk.closed_at)} --yes")  # first, because it is on air
    walk.reader.run(f"{set_key} <~/safe/secrets/{TOKEN_KEY}", "primetime converge")
    assert ready_lines(walk)["secrets"]["state"] == "passed"
    walk.reader.run(*rebuilds)
    assert {command.split()[-1] for command in rebuilds} >= {"quiz", KEPT_SHOW}


def test_the_steps_after_a_total_loss_bring_back_all_but_what_was_erased(walk: Walk) -> None:
    """test_first_show_on_servers.py has the first step too, with a new laptop and new hosts."""
    _, _, create, restore, *others = (block.commands for block in typed(LOSS_PAGE))
    walk.reader.run(*create)
    assert walk.sql("SELECT part FROM rundown UNION SELECT viewer FROM friends UNION SELECT viewer FROM events") == []
    assert "run `restore` first" in walk.reader.run("primetime backup", code=3)
    follow_differences(walk, walk.reader.run(*restore))
    for line in (line for step in others for line in step):
        walk.reader.run(line)

    assert {show: walk.events(show) for show in walk.kept_events} == walk.kept_events
    assert walk.events(DELETED_SHOW, None) == []
    assert walk.reader.json("primetime ledger --every-id")["problems"] == []

    def has_same_counts() -> bool:
        return '"different": 0' in walk.reader.run("sleep 10; primetime ledger reconcile --json || true")

    wait_for(has_same_counts, "the shippers have repaired the live counts", CLUSTER_S)
    friends = walk.sql("SELECT viewer, friend FROM friends")
    assert "ben,cleo" in friends and FORGOTTEN not in str(friends)
    assert walk.sql("SELECT part FROM rundown") == ["Welcome"]
    assert walk.sql(f"SELECT viewer FROM events WHERE show_id = '{KEPT_SHOW}' ORDER BY viewer") == ["ben", "cleo"]
    assert walk.sql("SELECT count(*) FROM events WHERE show_id = 'quiz'") == ["4"]


def test_a_poll_that_was_closed_after_the_backup_gets_a_result_that_is_not_proved(walk: Walk) -> None:
    result = walk.reader.json(f"primetime poll result {KEPT_SHOW} final --wait --as-counted", code=3)
    assert (result["final"], result["votes"]["a"], result["verdict"]["outcome"]) == (True, 2, "not_proved")
    assert "any later votes are lost" in str(result["verdict"]["reasons"])


def test_every_command_of_the_page_was_typed(walk: Walk) -> None:
    walk.close()
    assert [line for block in typed(PAGE) for line in block.commands if line not in walk.lines] == []
