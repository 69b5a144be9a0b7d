"""Real ZooKeepers with the role's zoo.cfg: members that have lost their data cannot outvote the one that has it."""

import shutil
import socket
import subprocess
from contextlib import suppress

import pytest

from bench.ports import free_port
from primetime.converge.operations import rendered
from primetime.converge.this_host import Peer
from roles.zookeeper.deploy import DATA, PERMIT_VOTE
from roles.zookeeper.settings import Zookeeper
from tests.support.hbase.namenodes import Machine, unpacked
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release

PEERS = [(number, Peer(f"127.0.78.{number}", f"127.0.78.{number}")) for number in (1, 2, 3)]
LOG4J = """log4j.rootLogger=INFO,out
log4j.logger.org.apache.zookeeper.server.quorum.FastLeaderElection=DEBUG
log4j.appender.out=org.apache.log4j.ConsoleAppender
log4j.appender.out.layout=org.apache.log4j.SimpleLayout
"""


class Member:
    def __init__(self, number, machine, settings):
        self.machine, self.folder, self.port = machine, machine.folder, settings.client_port
        (self.folder / "conf").mkdir(parents=True)
        self.settings = settings
        self.configure(PEERS)
        (self.folder / "myid").write_text(f"{number}\n")
        (self.folder / "conf/log4j.properties").write_text(LOG4J)

    def configure(self, peers):
        values = {"zookeeper": self.settings, "address": self.machine.address, "members": peers}
        config = rendered("templates/zookeeper/zoo.cfg.j2", **values)
        (self.folder / "zoo.cfg").write_text(config.text.replace(DATA, str(self.folder)))

    def start(self, *, may_vote=False):
        if may_vote:
            subprocess.run(["sh", "-c", PERMIT_VOTE.replace(DATA, str(self.folder))], check=True)
        command = self.machine.java("org.apache.zookeeper.server.quorum.QuorumPeerMain", str(self.folder / "zoo.cfg"))
        with (self.folder / "log").open("wb") as log:
            self.machine.running.append(subprocess.Popen(command, stdout=log, stderr=log))

    def serves(self):
        with suppress(OSError), socket.create_connection((self.machine.address, self.port), 5) as connection:
            connection.sendall(b"srvr")
            return b"Mode: " in connection.makefile("rb").read()
        return False

    def ask(self, *words):
        server = f"{self.machine.address}:{self.port}"
        return self.machine.run("org.apache.zookeeper.ZooKeeperMain", "-server", server, *words)


@pytest.fixture
def members(tmp_path):
    jars = unpacked(tmp_path / "jars")
    settings = Zookeeper(client_port=free_port(), peer_port=free_port(), election_port=free_port())
    members = [Member(number, Machine(peer.address, tmp_path / peer.name, jars), settings) for number, peer in PEERS]
    yield members
    for member in members:
        member.machine.stop()


def test_two_empty_members_elect_no_leader_and_get_the_data_of_the_third(members):
    good, emptied, new = members
    for member in (good, emptied):
        member.start(may_vote=True)
    wait_for(good.serves, "a new ensemble")
    good.ask("create", "/show", "on-air")
    for member in (good, emptied):
        member.machine.stop()
    shutil.rmtree(emptied.folder / "version-2")

    for member in (emptied, new):
        member.start()
    wait_for(lambda: new.serves() or (new.folder / "log").read_text().count("n.sid:2") > 2, "several elections")
    assert not new.serves()

    good.start()
    emptied.machine.stop()
    emptied.start(may_vote=True)  # as a converge does
    wait_for(new.serves, "the member that only follows")
    assert "on-air" in new.ask("get", "/show")


def test_the_only_member_serves_beside_two_new_ones_and_gives_them_its_data(members):
    old, second, third = members
    old.configure(PEERS[:1])
    old.start()
    wait_for(old.serves, "the only member")
    old.ask("create", "/show", "on-air")

    for member in (second, third):
        member.start()
    wait_for(lambda: third.serves() or (third.folder / "log").read_text().count("n.sid:2") > 2, "several elections")
    assert [member.serves() for member in members] == [True, False, False]
    assert not [file for member in (second, third) for file in member.folder.glob("version-2/snapshot.*")]

    old.machine.stop()  # the steps of a converge
    old.configure(PEERS)
    old.start()
    for member in (second, third):
        member.machine.stop()
        member.start(may_vote=True)
        wait_for(member.serves, "a new member")
    assert "on-air" in third.ask("get", "/show")
