"""The only copies that go with a whole cluster. Whatever has a place outside of it is saved there first."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import cached_property, partial

from primetime.converge.removal import drains, record
from primetime.converge.removal.record import SPOOL_ROLES, Record
from primetime.core import notices
from primetime.core.errors import PrimetimeError
from primetime.core.guards import objections
from primetime.core.messages.progress import SILENT, Reporter
from primetime.core.parallel import in_parallel
from primetime.core.plurals import plural
from primetime.core.waiting import pause, scale_by_load, wait_while
from primetime.drivers.processes import node as process_node
from primetime.inventory import backup_places, only_copies, protection, unstarted
from primetime.inventory.locator import locator_of
from primetime.inventory.model import STOPPED, Inventory, NoHostUp
from primetime.inventory.only_copies import OnlyCopy
from primetime.maintenance import filled_folders, last_lines
from primetime.maintenance.lost_data import list_losses, may_write_anywhere, unknown_data
from primetime.providers.base import DownOptions, Provider
from primetime.rolespec.built_in import is_built_in
from primetime.rolespec.dependencies import role
from primetime.rolespec.settings import data_dirs
from primetime.topology import NodeSpec, Topology, advice
from primetime.workflows.guards import unsaved_events, unsaved_tables

AT_ONCE = 32
OPEN_REQUESTS_S = 3.0  # longer than the collector's own deadline
STORED_S = 60.0
POLL_S = 1.0
_PROCESS_DRAIN_FLAG = "collector/draining"  # roles/collector/process.py
_SHIPPER = "primetime-shipper"
_STORE = ("hdfs_namenode", "hdfs_datanode", "hbase_regionserver")
# Roles whose `data_dirs` are not searched for files: their services are asked, or they only describe the cluster.
_ASKED = (*_STORE, "hdfs_journalnode", "warehouse")
_ABOUT_THE_CLUSTER = ("monitoring", "logs_store")


def confirm_deletion(
    provider: Provider, action: str, options: DownOptions, reporter: Reporter, names: Collection[str] = ()
) -> None:
    """Save what can be saved, and return if the rest may go. Collectors then refuse events, so that none follows.

    With `names`, only those hosts count, and they go on serving, since another program may still spare them.
    """
    topology = provider.topology
    is_settled = options.purge and not _can_save(topology)
    if is_settled or not _is_at_risk(topology, options):
        return
    cluster = _Cluster.survey(provider, options, reporter, names)
    with cluster.refusing_events(not names):
        copies = cluster.list_only_copies(saves=not names)
        objections.enforce(only_copies.objections(topology, action, copies, options.purge))
    if options.purge:
        only_copies.announce(copies)


def confirm_reset(provider: Provider, purge: bool, reporter: Reporter) -> None:
    """Return if the events and the warehouse may go, and the undeclared hosts with their files."""
    topology = provider.topology
    if purge or protection.is_exempt(topology):
        return
    cluster = _Cluster.survey(provider, DownOptions(), reporter)
    declared = {node.name for node in topology.nodes}
    undeclared = replace(cluster, nodes=[node for node in cluster.nodes if node.name not in declared])
    copies = [*cluster.list_events(saves=False), *cluster.list_own_tables(), *undeclared.list_files()]
    objections.enforce(only_copies.objections(topology, "demo reset", copies, purge))


def preview(provider: Provider, action: str, options: DownOptions) -> list[str]:
    """Name the present only copies for a dry run, and warn if a script would be refused."""
    topology = provider.topology
    if not _is_at_risk(topology, options):
        return []
    copies = _Cluster.survey(provider, options, SILENT).list_only_copies(saves=False)
    if not _can_save(topology):
        objections.preview(only_copies.objections(topology, action, copies, options.purge))
    elif copies and not options.purge:
        notices.send(f"warning: {action} first saves what it can, and deletes the rest only with --purge")
    return list(dict.fromkeys(copy.what for copy in copies))


def list_later_objections(provider: Provider, action: str, options: DownOptions) -> list[objections.Objection]:
    """Those of the present only copies, for an action that something else refuses. Nothing is saved."""
    if options.purge or not _is_at_risk(provider.topology, options):
        return []
    copies = _Cluster.survey(provider, options, SILENT).list_only_copies(saves=False)
    return list(only_copies.objections(provider.topology, action, copies, options.purge))


def _is_at_risk(topology: Topology, options: DownOptions) -> bool:
    keeps_data = locator_of(topology).keeps_disks and not options.purge
    return not (keeps_data or protection.is_exempt(topology))


def _can_save(topology: Topology) -> bool:
    return last_lines.has_outside_archive(topology) or bool(_outside_backups(topology))


def _outside_backups(topology: Topology) -> dict[str, str]:
    """The place of the scheduled backups, unless it goes with the cluster, as a folder on a host does."""
    places = backup_places.scheduled_place(topology)
    is_inside = any(address.startswith("/") or only_copies.is_in_own_bucket(topology, address) for address in places)
    return {} if is_inside else places


@dataclass(frozen=True)
class _Cluster:
    """`nodes` are the hosts that go. Those in `records` have answered, and have only the roles that were applied."""

    provider: Provider
    inventory: Inventory
    nodes: list[NodeSpec]
    records: dict[str, Record]
    options: DownOptions
    reporter: Reporter

    @classmethod
    def survey(
        cls, provider: Provider, options: DownOptions, reporter: Reporter, names: Collection[str] = ()
    ) -> _Cluster:
        inventory = _locate_existing(provider.topology)
        existing = inventory.topology.nodes
        answers = in_parallel(lambda node: _read_record(inventory, node), existing, AT_ONCE)
        records = {node.name: answer for node, answer in zip(existing, answers, strict=True) if answer}
        nodes = tuple(_as_applied(node, records.get(node.name)) for node in existing)
        inventory = replace(inventory, topology=replace(inventory.topology, nodes=nodes))
        leaving = [node for node in nodes if not names or node.name in names]
        return cls(provider, inventory, leaving, records, options, reporter)

    def list_only_copies(self, saves: bool) -> list[OnlyCopy]:
        """With `saves`, the last events and log lines are brought to their places first."""
        on_hosts = [*self.list_events(saves), *self._find_left_out(), *self.list_files(), *self._find_log_lines(saves)]
        return [*on_hosts, *self.provider.list_only_copies()]

    def list_events(self, saves: bool) -> list[OnlyCopy]:
        """Spools come before the store, so that an event which moves on meanwhile is not missed."""
        start = f"to have it asked, {advice.start_hosts(self.provider.topology)}"
        silent = [node for node in self.nodes if node.name not in self.records]
        if self.inventory.members.intersection(node.name for node in silent):
            launching = locator_of(self.provider.topology).launching_members()  # they have not served yet
            silent = [node for node in silent if node.name not in launching]
        return [
            *(unknown_data(node.name, start) for node in silent if self._may_have_data(node)),
            *self._find_waiting_events(saves),
            *self._find_stored_events(saves),
        ]

    @contextmanager
    def refusing_events(self, is_wanted: bool) -> Iterator[None]:
        """Let the collectors refuse events from now on. If the block fails, they serve again."""
        collectors = self._answering("collector") if is_wanted else []
        closed: list[NodeSpec] = []

        def close(node: NodeSpec) -> None:
            flag = self._drain_flag(node)
            script = f"test -e {flag} || test ! -d $(dirname {flag}) || {{ touch {flag}; echo closed; }}"
            if unsaved_events.run_on(self.inventory, node.name, script):
                closed.append(node)

        def reopen(node: NodeSpec) -> None:
            try:
                unsaved_events.run_on(self.inventory, node.name, f"rm -f {self._drain_flag(node)}")
            except PrimetimeError as error:
                notices.send(f"warning: {node.name} refuses votes until its collector restarts: {error.message}")

        try:
            in_parallel(close, collectors, AT_ONCE)
            if closed:
                pause(OPEN_REQUESTS_S)
            yield
        except BaseException:
            in_parallel(reopen, closed, AT_ONCE)
            raise

    def _drain_flag(self, node: NodeSpec) -> str:
        return _PROCESS_DRAIN_FLAG if self.inventory.processes(node.name) else drains.DRAIN_FLAG_FILE

    def _answering(self, *groups: str) -> list[NodeSpec]:
        return [node for node in self.nodes if node.name in self.records and set(groups) & set(node.groups)]

    def _keeps_spool(self, node: NodeSpec) -> bool:
        return self.options.leave_spools and node.name in self.inventory.members

    def _may_have_data(self, node: NodeSpec) -> bool:
        """For a host that cannot be asked. An undeclared one has no known roles."""
        holding = ["logs_sender", "logs_store"] if self._has_lasting_logs() else []
        if not self._keeps_spool(node):
            holding += SPOOL_ROLES
        if node.name not in self.inventory.members:  # any member may be replaced unasked, with its files
            holding += filter(may_write_anywhere, node.groups)
        if not node.groups or any(group in holding or not is_built_in(group) for group in node.groups):
            return True
        skipped = [*data_dirs(_ABOUT_THE_CLUSTER), *filled_folders.list_replaceable(node.groups)]
        return bool(set(_STORE) & set(node.groups) or filled_folders.list_folders(Record(), node.groups, skipped))

    def _find_waiting_events(self, saves: bool) -> list[OnlyCopy]:
        names = [node.name for node in self._answering("base") if not self._keeps_spool(node)]
        spools = {name: self.records[name].spool for name in names if self.records[name].spool}

        copies: dict[str, OnlyCopy] = {}

        def describe(name: str) -> str:
            try:
                events = unsaved_events.count_waiting(self.inventory, name, spools[name])
            except PrimetimeError as error:
                return f"whatever is in the spool of {name}, which cannot be read ({error.message})"
            return f"{plural(events, 'event')} in the spool of {name}" if events else ""

        def look(name: str) -> str:
            """What to wait for. With --purge the wait goes on for a stopped shipper, since it is the last chance."""
            copies.pop(name, None)
            if not (what := describe(name)):
                return ""
            if not self._is_shipper_stopped(name):
                copies[name] = OnlyCopy(what)
                return what
            start = f"{self.provider.topology.command('ssh', name)} -- systemctl start {_SHIPPER}"
            remedy = f"the shipper of {name} is stopped, so to have its events stored, first run {start}"
            copies[name] = OnlyCopy(what, remedy)
            return f"{what}: {remedy}" if self.options.purge else ""

        def describe_all() -> str:
            return "\n".join(filter(None, in_parallel(look, spools, AT_ONCE)))

        can_drain = saves and self._answering("shipper") and self._answering("hbase_regionserver")
        within_s = scale_by_load(STORED_S) if can_drain else 0
        then = "deletes" if self.options.purge else "needs --purge to delete"

        def report(text: str) -> None:
            self.reporter.progress(f"{text} (for up to {within_s:.0f} s, and then it {then} the rest)")

        wait_while(describe_all, within_s, POLL_S, report)
        return [copies[name] for name in spools if name in copies]

    def _is_shipper_stopped(self, name: str) -> bool:
        """False if that is unknown."""
        if self.inventory.processes(name) or "shipper" not in self.records[name].roles:
            return False
        try:
            state = unsaved_events.run_on(self.inventory, name, f"systemctl is-active {_SHIPPER} || true")
        except PrimetimeError:
            return False
        return state.strip() in ("inactive", "failed")

    def _find_stored_events(self, saves: bool) -> list[OnlyCopy]:
        if not self._stores:
            return []
        self.reporter.progress("looking for stored data that no backup has")
        lacking = unsaved_tables.find_unsaved(self.inventory, self._stores)
        topology = self.provider.topology
        for address, region in _outside_backups(topology).items() if lacking and saves else ():
            from primetime.workflows.data import backup  # imported late: slow

            try:
                backup.back_up(topology, address, region, reporter=self.reporter)
            except PrimetimeError as error:
                notices.send(f"warning: the last backup to {address} has failed: {error}")
            else:
                self.reporter.print(f"took a backup to {address}")
                lacking = unsaved_tables.find_unsaved(self.inventory, self._stores)
        return lacking

    def list_own_tables(self) -> list[OnlyCopy]:
        return unsaved_tables.find_left_out(self.inventory, self._stores & {unsaved_tables.WAREHOUSE})

    def _find_left_out(self) -> list[OnlyCopy]:
        return unsaved_tables.find_left_out(self.inventory, self._stores)

    @cached_property
    def _stores(self) -> set[str]:
        """The groups to ask. None has data if its hosts' first converge has ended before it began."""
        nodes = self._answering(*_ASKED)
        hosts = [node for node in nodes if not self.inventory.processes(node.name)]
        started = unstarted.left_out(nodes, unstarted.of_nodes(hosts, self.inventory.host))
        groups = {group for node in started for group in node.groups}
        stores = groups & {unsaved_tables.WAREHOUSE}
        if groups.intersection(_STORE) and self.inventory.topology.in_group(unsaved_tables.HBASE):
            stores.add(unsaved_tables.HBASE)
        if hosts and unsaved_tables.HDFS in groups:  # processes have no HDFS
            stores.add(unsaved_tables.HDFS)
        return stores

    def list_files(self) -> list[OnlyCopy]:
        answering = [node for node in self._answering("base") if not self.inventory.processes(node.name)]
        is_guest = locator_of(self.provider.topology).keeps_disks

        def find(node: NodeSpec) -> list[OnlyCopy]:
            record = self.records[node.name]
            asked = [group for group in _ASKED if group != "warehouse" or group in node.groups]
            skipped = data_dirs([*asked, *_ABOUT_THE_CLUSTER])
            connect = partial(self.inventory.host, node.name)
            filled = filled_folders.find(connect, record, node.groups, skipped, is_guest=is_guest)
            return [loss.as_only_copy() for loss in list_losses(node.name, record, filled)]

        return [copy for copies in in_parallel(find, answering, AT_ONCE) for copy in copies]

    def _has_lasting_logs(self) -> bool:
        """Whether the team keeps logs. Otherwise they are only the journals of the hosts that go."""
        topology = self.provider.topology
        return last_lines.has_outside_archive(topology) or bool(topology.settings.get("logs_sender_files"))

    def _find_log_lines(self, saves: bool) -> list[OnlyCopy]:
        stores = self._answering("logs_store")
        if not (stores and self._has_lasting_logs()):
            return []
        if not last_lines.has_outside_archive(self.provider.topology):
            remedy = "to keep log lines, set logs_archive_to to a place outside of the cluster"
            return [OnlyCopy(f"the log files that {stores[0].name} has collected", remedy, is_protected=False)]
        if not saves:
            return []
        unsent = last_lines.send(self.inventory, self._answering("logs_sender"), self.reporter.progress)
        return [*unsent, *last_lines.archive(self.inventory, stores[0], self.reporter.progress)]


def _locate_existing(declared: Topology) -> Inventory:
    """The inventory of the hosts that exist, declared or not. All of them may be down."""
    known = {node.name: node for node in declared.nodes}
    nodes = tuple(known.get(name) or NodeSpec(name, (), 0) for name in locator_of(declared).list_existing())
    existing = replace(declared, nodes=nodes)
    try:
        if nodes or declared.scaling_groups:
            return locator_of(existing).inventory(here=False)
    except NoHostUp:  # also a parked cluster
        pass
    except PrimetimeError as error:  # as after an interrupted deletion
        notices.send(f"warning: the hosts cannot be asked: {error.message}")
        nodes += tuple(NodeSpec(f"the group {group.name}", (), 0) for group in declared.scaling_groups)
    return Inventory(replace(existing, nodes=nodes), {}, "", (), down={node.name: STOPPED for node in nodes})


def _read_record(inventory: Inventory, node: NodeSpec) -> Record | None:
    """None if the host cannot be asked. The spool of processes is a folder here, so it can always be read."""
    if local := inventory.processes(node.name):
        has_store = any(service.name == "hbase" for service in local.services())
        is_hidden = has_store and not node.groups
        roles = dict.fromkeys(node.groups, record.Resources())
        return None if is_hidden else Record(roles, spool=process_node.SPOOL)
    if node.name in inventory.down:
        return None
    try:
        output = inventory.host(node.name).run(f"set +e; {record.READ_COMMAND}")
    except PrimetimeError:
        return None
    return record.parse(output, node.name, node.groups, inventory.topology.settings)


def _as_applied(node: NodeSpec, found: Record | None) -> NodeSpec:
    """Plain pyinfra writes no record, so the declared roles of a project always count."""
    if found is None:
        return node
    applied = set(map(role, found.roles))  # the group `hbase` selects settings for `hbase_master`
    declared = [group for group in node.groups if group in applied or not is_built_in(group)]
    return replace(node, groups=tuple(dict.fromkeys(("base", *found.roles, *declared))))
