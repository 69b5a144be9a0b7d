"""A cluster whose hosts are folders, for tests of what a deletion may take along.

Commands, guards and the search for only copies are real, and so are its scripts, the spools' format and the backups.
HBase is in memory. A host is deleted by forgetting it, after the drain that the real removal has.
"""

import shutil
import subprocess
from dataclasses import replace
from itertools import count
from types import SimpleNamespace

import yaml

from primetime.converge.removal import drains, record
from primetime.converge.removal.record import Record, Resources
from primetime.core import ssh
from primetime.core.paths import PROJECT_VARIABLE, role_folders
from primetime.core.terminal.console import Console
from primetime.data.archive.hadoop import FS_SHELL
from primetime.data.archive.places import open_destination
from primetime.data.backup.vault import Vault
from primetime.data.storage.tables import erasures
from primetime.drivers.processes.driver import ProcessDriver
from primetime.drivers.ssh.site import OURS, UNREACHABLE, ReachedServer, Site
from primetime.inventory import backup_places
from primetime.inventory.locator import locator_of
from primetime.inventory.model import STOPPED, HostAccess, Inventory
from primetime.inventory.providers import ExistingHost
from primetime.inventory.records import member_record
from primetime.jobs import marker
from primetime.maintenance import last_lines
from primetime.providers import decommission
from primetime.providers.base import Deleted, provider_for
from primetime.providers.ec2 import provider as ec2_provider
from primetime.providers.ec2 import undeclared
from primetime.providers.ec2.hosts import live as ec2_live
from primetime.providers.ec2.hosts import moving_members
from primetime.providers.ec2.resources.existing import ExistingResource
from primetime.providers.local import changes, hosts
from primetime.providers.servers import claims
from primetime.shows.rehearsal.ids import new_run
from primetime.shows.rehearsal.plan import Burst, Plan
from primetime.topology import NodeSpec, load
from primetime.topology.membership import Membership
from primetime.workflows.guards import cluster_data, unsaved_events, unsaved_tables
from primetime.workflows.guards.changing import changing
from primetime.workflows.lifecycle import down
from tests.support import backups, shipping
from tests.support.aws.answers import services
from tests.support.guarded_cluster import NAME, GuardedCluster, declaration
from tests.support.hosts import searched_folder

SHOW = "quiz"
STORE = ["zookeeper", "hdfs/namenode", "hdfs/datanode", "hbase/master", "hbase/regionserver", "hbase/thrift"]
ROLES = {"edge": ["collector", "shipper"], "store": STORE, "web": ["site"], "watch": ["logs/store"]}
_EXECUTE_CHILD = subprocess.Popen._execute_child


class Host(SimpleNamespace):
    def __init__(self, node, folder):
        super().__init__(node=node, folder=folder, is_running=True, is_closed=False, has_unsent_lines=False, votes=[])
        self.shipper = "active"
        self.spool, self.site = folder / "spool", folder / "site"
        self.spool.mkdir(parents=True)
        self.site.mkdir()
        (self.site / "index.html").touch()
        searched_folder.note_as_written(folder, self.site / "index.html", "site")

    def record(self):
        roles = dict.fromkeys(self.node.groups, Resources())
        roles |= {"site": Resources(data=(str(self.site),))} if "site" in roles else {}
        spool = str(self.spool) if "collector" in roles else ""
        return Record(roles, spool=spool)

    def uploads(self):
        return {f"{self.node.name}/{path.name}" for path in self.site.glob("upload*")}


class FolderCluster:
    """`answer` is what the operator types at a question; None without a terminal. `questions` are those asked."""

    def __init__(self, provider, folder, patch, capsys):
        (folder / "roles" / "site").mkdir(parents=True)
        (folder / "roles" / "site" / "deploy.py").touch()
        patch.setenv(PROJECT_VARIABLE, str(folder))
        patch.setattr("roles.__path__", role_folders())
        self.provider, self._folder, self._numbers = provider, folder, count(1)
        self.answer, self.questions = None, []
        self.guarded = GuardedCluster(provider, folder, patch, capsys)
        self.create()
        self._stand_in(patch.setattr)

    def create(self):
        """Begin again with empty hosts."""
        self.counts = {"edge": 3, "store": 1} | ({} if self.provider == "processes" else {"web": 3, "watch": 1})
        self.declare()
        self.hosts, self.store, self.stored, self.backed_up = {}, backups.Store(), set(), set()
        self.store.ship(SHOW)
        self.hdfs_folders = []
        self._backups = self._folder / f"backups-{next(self._numbers)}"
        for node in self.guarded.topology.nodes:
            is_here = self.provider == "processes"
            folder = ProcessDriver(NAME).node(node.name).folder if is_here else self._folder / "hosts" / node.name
            shutil.rmtree(folder, ignore_errors=True)
            self.hosts[node.name] = Host(node, folder)

    def declare(self, **keys):
        shape = declaration(self.provider)["groups"]["cache"] | {"memory_mb": 4096}
        groups = {}
        for number, (name, size) in enumerate(self.counts.items()):
            addresses = [{"address": f"10.40.{number}.{10 + host}"} for host in range(size)]
            hosts = {"hosts": addresses} if "hosts" in shape else {"count": size}
            spool = {"spool_gb": 20} if name == "edge" and self.provider == "ec2" else {}
            groups[name] = shape | {"roles": ROLES[name]} | hosts | spool
        document = declaration(self.provider) | {"groups": groups, **keys}
        del document["operators"]
        self.guarded.file.write_text(yaml.safe_dump(document))
        self.guarded.topology = load(str(self.guarded.file))

    def run(self, *words, answer=None):
        self.answer, self.questions = answer, []
        return self.guarded.run(list(words))

    def vote(self, name):
        host, number = self.hosts[name], next(self._numbers)
        shipping.Writer(host.spool, number, reserve=4096).write(shipping.event(number, show=SHOW)).die()
        host.votes.append(f"vote {number}")

    def rehearse(self, name):
        """Invented events of the real show, in a spool and in the store."""
        burst = Burst(new_run(next(self._numbers)), Plan(SHOW, 10, 1))
        shipping.Writer(self.hosts[name].spool, next(self._numbers)).write(*burst.events(range(5))).seal()
        self.store.store_numbers(burst, range(5, 10))
        self.store.ship(SHOW)

    def ship(self, name):
        host = self.hosts[name]
        self.store.ship(SHOW, *host.votes)
        self.stored.update(host.votes)
        host.votes.clear()
        for segment in host.spool.iterdir():
            segment.unlink()

    def back_up(self):
        erasures.add_place(self.store, str(self._backups), "")
        backups.back_up(self.store, self._vault(), day=next(self._numbers), topology=NAME)
        self.backed_up = set(self.stored)

    def upload(self, name):
        (self.hosts[name].site / f"upload-{next(self._numbers)}").touch()

    def list_data(self):
        """All real data that exists anywhere, but the unsent log lines."""
        data = self.backed_up | (self.stored if "store-1" in self.hosts else set())
        for host in self.hosts.values():
            data |= {*host.votes, *host.uploads()}
        return data

    def _vault(self):
        return Vault(open_destination(str(self._backups), ""), backups.KEY)

    def _attempt(self, login, script, _=0, stdin=b""):
        host, code, output = self.hosts[login.name], 0, ""
        if not host.is_running:
            code = 255
        elif searched_folder.is_search(stdin):
            return searched_folder.search(stdin, host.folder)
        elif FS_SHELL in script:
            output = "".join(f"1 1 1 {folder}\n" for folder in ("/", "/hbase", *self.hdfs_folders))
        elif unsaved_events._COUNT in script:
            return subprocess.run(["sh", "-ec", script], input=(stdin or "").encode(), capture_output=True)
        elif record.READ_COMMAND in script:
            output = host.record().text()
        elif last_lines._SEND in script:
            code = int(host.has_unsent_lines)
        elif "is-active primetime-shipper" in script:
            output = host.shipper
        elif drains.DRAIN_FLAG_FILE in script:
            host.is_closed = "touch" in script
            output = "closed"
        return subprocess.CompletedProcess(script, code, output.encode(), b"")

    def _inventory(self, topology, *_):
        located = {node.name: HostAccess("127.0.0.1", "", "", "") for node in topology.nodes}
        stopped = {name: STOPPED for name, host in self.hosts.items() if not host.is_running}
        return Inventory(topology, located, "127.0.0.0/24", (), down=stopped)

    def _existing(self, _):
        return {
            name: ExistingHost("running" if host.is_running else "stopped", "") for name, host in self.hosts.items()
        }

    def _resources(self, *_):
        things = [ExistingResource("node", name, name, extra=host.state) for name, host in self._existing(0).items()]
        return {thing.key: thing for thing in things}

    def _servers(self, *_):
        states = {name: OURS if host.is_running else UNREACHABLE for name, host in self.hosts.items()}
        return [ReachedServer(SimpleNamespace(name=name, address=name), "", state) for name, state in states.items()]

    def _hbase(self, inventory, *_):
        inventory.running("hbase_thrift")
        return self.store

    def _remove(self, node, before_stop, with_disk=True):
        if self.hosts[node.name].is_running:
            self.ship(node.name)
            before_stop(self._inventory(replace(self.guarded.topology, nodes=(node,))), node)
        if with_disk:
            del self.hosts[node.name]

    def _release(self, _, servers, purge, __):
        for server in servers:
            if purge and server.state == OURS:
                del self.hosts[server.server.name]
        return {}, []

    def _delete_all(self, *_):
        self.hosts.clear()
        return Deleted()

    def _ask(self, question):
        self.questions.append(question)
        return self.answer

    def _stand_in(self, patch):
        provider, locator = (type(choose(self.guarded.topology)) for choose in (provider_for, locator_of))
        patch(subprocess.Popen, "_execute_child", _EXECUTE_CHILD)
        patch(down, "changing", changing)
        patch(down.page_process, "discard", lambda _: None)
        patch(Console, "can_ask", lambda _: self.answer is not None)
        patch(Console, "ask", lambda _, question: self._ask(question))
        patch(ssh.Host, "attempt", lambda *words: self._attempt(*words))
        patch(locator, "inventory", lambda each, here: self._inventory(each.topology))
        patch(locator, "list_existing", lambda _: list(self.hosts))
        patch(provider, "confirm_deleted", lambda _, deleted: deleted)
        patch(provider, "list_only_copies", lambda _: [])
        patch(marker, "GROUP", "nowhere")  # so that no job leaves this process
        patch(unsaved_tables, "hbase_of", self._hbase)
        patch(backup_places, "vault_of", lambda *_: self._vault())
        for name in ("OPEN_REQUESTS_S", "STORED_S"):
            patch(cluster_data, name, 0)
        for module in (changes, hosts):
            patch(module, "existing_hosts", self._existing)
        for module in (changes, decommission):
            patch(module, "live", self._inventory)
        for module in (member_record, moving_members):
            patch(module, "present", lambda *_: Membership())
        stopped = SimpleNamespace(list_nodes=list)
        patch(decommission, "driver_for", lambda _: stopped)
        patch(decommission, "_remove", lambda *words: self._remove(words[2], words[-1], self.provider != "ssh"))
        patch(Site, "survey_all", self._servers)
        patch(claims, "release", self._release)
        if self.provider != "ssh":
            patch(provider, "down", self._delete_all)
        patch(ec2_provider.Ec2Provider, "services", services())
        for module in (ec2_provider, undeclared):
            patch(module, "find", self._resources)
        patch(ec2_live, "inventory", self._inventory)
        patch(undeclared, "_node_spec", lambda *words: NodeSpec(words[-1], self.hosts[words[-1]].node.groups, 0))
        patch(undeclared, "_remove_node", lambda *words: self._remove(words[3], words[-1]))
        patch(undeclared, "_remove_groups", lambda *_: None)
