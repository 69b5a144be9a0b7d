"""The demo as processes: bursts through real nginx, shipper, Redis and HBase, and the commands around them."""

import re
from contextlib import closing, suppress
from pathlib import Path
from urllib.request import Request, urlopen
from xml.etree import ElementTree

import pytest

from primetime.data.storage.hbase import rpc
from primetime.data.storage.protobuf import field
from primetime.workflows.control import page_process
from tests.support.hosts.live_page import ask
from tests.support.servers.process_cluster import NAME, process_cluster
from tests.support.waiting import CLUSTER_S, wait_for

SEEDED = "quiz-20261114"
QUESTION = "Who should win tonight?"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with process_cluster(tmp_path_factory.mktemp("demo")) as cluster:
        cluster.output = start_demo(cluster)
        yield cluster


def start_demo(cluster):
    output = cluster.run("demo", "--updates", "2e4").stdout
    cluster.page = next(line.split()[-1] for line in output.splitlines() if line.startswith("live page"))
    return output


@pytest.fixture
def new_page(cluster, monkeypatch):
    """The page of a demo that has just started. Other tests send events past the shared one."""
    monkeypatch.setenv("PRIMETIME_HOME", str(cluster.home))
    earlier = cluster.page
    page_process.discard(NAME)
    start_demo(cluster)
    assert cluster.page != earlier
    return cluster.page


def burst(cluster):
    certificate = cluster.json("rehearse", "--updates", "2000", "--in", "1s")
    assert (certificate["acked"], certificate["missing"]) == (2000, 0)
    return certificate


def buttons(cluster):
    return {button["id"]: button for button in ask(cluster.page, "/snapshot")["moments"]}


def test_the_demo_says_why_it_has_no_hosts_and_what_it_does_not_show(cluster):
    assert cluster.output.startswith("hosts need ")
    assert "does not show" in cluster.output and "checks passed" not in cluster.output
    assert "all 20,000 acknowledged updates are stored" in cluster.output


def test_a_burst_is_in_the_ledger_and_in_the_report(cluster, tmp_path):
    certificate = burst(cluster)
    runs = {run["run"]: (run["acked"], run["missing"]) for run in cluster.json("ledger", "--every-id")["runs"]}
    assert runs[certificate["run"]] == (2000, 0)
    cluster.run("show", "report", certificate["show"], "--output", tmp_path / "report.html")
    assert certificate["show"] in (tmp_path / "report.html").read_text()
    [page] = cluster.home.glob(f"runs/*/{certificate['run']}/certificate.html")
    assert "proves nothing about hosts" in page.read_text()


def test_the_seeded_events_can_be_printed_and_backed_up(cluster, tmp_path):
    assert len(cluster.run("events", SEEDED).stdout.splitlines()) == 20_013
    cluster.run("backup", "--to", tmp_path)
    cluster.run("backup", "check", "--to", tmp_path)


def test_everything_listens_on_the_loopback(cluster):
    sockets = set()
    for descriptor in (path for pid in cluster.pids() for path in Path(f"/proc/{pid}/fd").glob("*")):
        with suppress(OSError):
            sockets.add(str(descriptor.readlink()))
    tables = [path for name in ("tcp", "tcp6", "udp", "udp6") if (path := Path("/proc/net", name)).exists()]
    rows = [line.split() for table in tables for line in table.read_text().splitlines()[1:]]
    addresses = {row[1].partition(":")[0] for row in rows if f"socket:[{row[9]}]" in sockets}
    assert len(addresses) == 4  # three nodes and the live page
    assert all(len(address) == 8 and address.endswith("7F") for address in addresses)


@pytest.mark.needs("landlock")
def test_a_client_of_hbase_cannot_delete_the_owners_files(cluster, tmp_path):
    folder = cluster.node("store-1").folder
    site = {row[0].text: row[1].text for row in ElementTree.parse(folder / "conf/hbase-site.xml").getroot()}
    address = site["hbase.regionserver.ipc.address"], int(site["hbase.regionserver.port"])
    files = [folder / "tmp/of-hbase", folder / "of-the-node", tmp_path / "of-the-owner"]
    with closing(rpc.Connection(*address, 60, "guest")) as server:
        for file in files:
            file.touch()
            server.send(
                "CleanupBulkLoad", field(1, bytes(file)) + field(2, field(1, 1) + field(2, b"hbase:meta,,1")), []
            )
            with suppress(rpc.RemoteError):
                server.receive()
    assert [file.exists() for file in files] == [False, True, True]
    assert "your files" not in cluster.output


def test_logs_and_status_cover_all_nodes(cluster):
    nodes = {node["name"] for node in cluster.json("status")["nodes"]}
    lines = cluster.run("logs", "--since", "2h", "--grep", "^started$").stdout.splitlines()
    assert {line.split()[1] for line in lines} == nodes == {"collector-1", "store-1", "redis-1"}


def test_the_live_page_shows_nodes_and_disables_what_needs_hosts(cluster):
    address, _, token = cluster.page.partition("#")
    # The page reads the cluster only while somebody watches.
    with urlopen(Request(f"{address}snapshots", headers={"Authorization": f"Bearer {token}"}), timeout=60):
        wait_for(lambda: ask(cluster.page, "/snapshot")["nodes"])
        wait_for(lambda: "redis" in [queue["sink"] for queue in ask(cluster.page, "/snapshot")["queues"]])
        assert ask(cluster.page, "/nodes/redis-1")["services"] == [["redis", "running"]]
    assert {name for name, button in buttons(cluster).items() if button["refused"]} >= {"add", "fill", "verify"}


def test_a_reset_starts_a_dead_node_and_restores_the_seeded_state(cluster):
    show = burst(cluster)["show"]
    assert "all rows of HBase on store-1" in cluster.json("demo", "reset", "--dry-run")["would_remove"]
    assert cluster.run("events", show).stdout
    cluster.node("redis-1").kill()
    reset = cluster.json("demo", "reset")
    assert reset["seeded"]["sha256"] in cluster.output
    assert (reset["healed"], reset["beside"]) == (["started 1 node"], {})


@pytest.mark.release
def test_nothing_is_lost_when_all_processes_are_killed(cluster):
    run = burst(cluster)["run"]
    for name in ("store-1", "collector-1", "redis-1"):
        cluster.node(name).kill()
    assert cluster.json("up")["changed"] == 3
    assert cluster.json("rehearse", "--check", run)["missing"] == 0
    burst(cluster)


@pytest.mark.release
@pytest.mark.needs("chromium", "chromedriver")
def test_the_audience_sees_its_question_race_to_a_proved_winner(new_page, tmp_path):
    from tests.support.presenter import presenter  # imported late: the quick tests need no Selenium

    with presenter(new_page, tmp_path) as page:
        assert page.text("show") == "Quiz, 21 November 2026"
        assert page.text("goal") + page.text("scale") == "A burst is 100,000 phones· 10% of a million"
        assert not re.search("update|ledger|dead letter", page.main_screen(), re.IGNORECASE)
        page.save("1-before")

        winners = []
        for press in (1, 2):
            race = page.watch("b", "burst")
            assert {frame.question for frame in race} == {QUESTION}
            assert all(frame.number == frame.count == sum(frame.votes) for frame in race)
            racing = [frame for frame in race if 0 < frame.number < 100_000]
            assert len({frame.widths for frame in racing}) >= 2, "the bars have not moved"
            assert not any(frame.is_covered or "✓" in frame.mark for frame in racing)
            assert race[-1].number == 100_000
            page.wait_for("mark", "✓ nothing missing")
            page.save(f"2-vote-{press}")

            page.watch("e", "close")
            page.wait_for("board-state", "Final result · 100,000 votes")
            assert page.text("board-winner") == f"{race[-1].leader} wins."
            assert page.text("board-proof").startswith("✓ Nothing is missing")
            page.save(f"3-result-{press}")
            winners.append(race[-1].leader)
        assert winners[0] != winners[1]

        page.watch("o", "open")
        page.wait_for("board-state", "Voting is open · 0 votes")
        assert not page.is_displayed("large-code") and " --share" in page.text("no-invitation")
        assert {frame.question for frame in page.watch("v", "vote")} == {QUESTION}
        page.wait_for("last", "2,000")
        page.save("4-room")
        assert page.browser.take_errors() == []


@pytest.mark.release
def test_the_live_pages_faults_lose_nothing(cluster):
    for pressed in (["vote", "kill"], ["burst", "unplug"], ["count"]):
        for name in pressed:
            ask(cluster.page, f"/moments/{name}", "POST")
        wait_for(
            lambda pressed=pressed: all(buttons(cluster)[name]["state"] in ("done", "failed") for name in pressed),
            deadline_s=CLUSTER_S,
        )
        assert [button["line"] for button in buttons(cluster).values() if button["state"] == "failed"] == []
