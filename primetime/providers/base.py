"""The interface behind which a provider plans, creates and deletes a cluster. `provider_for` chooses one.

Only `lock` locks, and nothing here checks for a show: workflows do both, through `changing()`.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass, field
from datetime import datetime
from typing import TYPE_CHECKING, NamedTuple, Protocol

from primetime.core.errors import Problem
from primetime.core.guards.interruptions import Interruption
from primetime.core.guards.refusals import OtherCluster
from primetime.core.messages.progress import Progress, Reporter
from primetime.core.paths import PROJECT_VARIABLE
from primetime.topology import Topology
from primetime.topology.providers import create_part

if TYPE_CHECKING:
    from primetime.drivers.base import MachineDriver
    from primetime.inventory.model import Inventory
    from primetime.inventory.only_copies import OnlyCopy
    from primetime.providers.doctor.checks import Finding
    from primetime.topology.shows.schedule import Broadcast


@dataclass(frozen=True, kw_only=True)
class PlanOptions:
    """The options of `plan`."""

    save: str | None = None
    refresh_prices: bool = False
    newest_image: bool = False
    in_full: bool = False  # also for a new cluster on EC2, the lines have each rule and permission


@dataclass(frozen=True, kw_only=True)
class UpOptions:
    """The options of `up`."""

    yes: bool = False
    purge: bool = False  # replace hosts, or park them, even if that deletes an only copy
    wait: bool = True
    plain: bool = False
    prepare: bool = False
    bake: bool = False
    plan: str | None = None
    newest_image: bool = False
    take_over: bool = False
    is_scratch: bool = False  # a new cluster is for a test, and exempt from the guards like a demo


@dataclass(frozen=True, kw_only=True)
class DownOptions:
    """The options of `down`. Without `yes`, a provider may `ask` the operator a question instead of refusing.

    `purge` also deletes only copies, and on servers all data.
    """

    yes: bool = False
    purge: bool = False
    leave_spools: bool = False
    take_over: bool = False
    ask: Callable[[str], str] | None = None


@dataclass(frozen=True, kw_only=True)
class Result:
    """`lines` describe it for people. `details` has the JSON fields that differ between providers."""

    lines: Sequence[str] = ()
    details: Mapping[str, object] = field(default_factory=dict)


@dataclass(frozen=True, kw_only=True)
class Plan(Result):
    """The steps that `up` would take, and its reasons to refuse. `plan` exits 3 if it `is_blocked`."""

    steps: Sequence[str]
    refused: Sequence[str] = ()
    undeclared: Sequence[str] = ()
    is_blocked: bool = False
    interruptions: Sequence[Interruption] = ()  # the steps that a show forbids


@dataclass(frozen=True, kw_only=True)
class Created(Result):
    """`changed` counts hosts, or resources on EC2. `serving` is set if the hosts have converged by themselves."""

    changed: int = 0
    serving: Inventory | None = None


@dataclass(frozen=True, kw_only=True)
class DeletionPlan(Result):
    """The things that `down` would delete, and the servers that could not be asked."""

    would_remove: Sequence[str]
    unreachable: Sequence[str] = ()


@dataclass(frozen=True, kw_only=True)
class Deleted(Result):
    """`left` names everything that should be gone, but still exists."""

    left: Sequence[str] = field(default_factory=list)


@dataclass(frozen=True, kw_only=True)
class Status(Result):
    """`inventory` is None if no host runs. `left_out` names its hosts that have no usable address."""

    inventory: Inventory | None
    is_complete: bool
    left_out: tuple[str, ...] = ()


class Quotas(NamedTuple):
    """The limits of an account that are too low, and a summary for the case that there are none."""

    problems: Sequence[Problem]
    summary: str
    warnings: Sequence[Problem] = ()  # of capacity that was reserved, but is not in force


class LaunchProof(NamedTuple):
    """A sentence for each scaling group, by what became of a member with the current configuration."""

    passed: list[str]
    failed: list[Problem]
    untried: list[Problem]


class Obstacles(NamedTuple):
    """The reasons why the live page and drills cannot do these things to the hosts; empty where they can."""

    faults: str = ""
    full_disk: str = ""
    converge: str = ""


class CloudAccount(Protocol):
    """The questions before a show that only a provider with an account at a cloud can answer."""

    def quotas(self, collectors: int | None) -> Quotas:
        """Compare the account's quotas with the need for at most this many collectors."""

    def launch_proof(self) -> LaunchProof:
        """Whether new members of the scaling groups are known to start."""

    def announced_outages(self, until: datetime | None) -> list[Problem]:
        """The stops and reboots of hosts that the cloud has announced for a time before `until`."""

    def differences_before(self, broadcast: Broadcast | None, warn: Progress) -> list[str]:
        """The resources that are not as declared, and matter for this broadcast. `warn` gets doubts."""


class GuardedChange(Protocol):
    """A change that has passed the guard."""

    @property
    def lacks_commit(self) -> str:
        """The last applied commit, if the checkout is behind."""

    def renew(self) -> None:
        """Extend the lock now."""

    def recheck(self) -> None:
        """Raise PrimetimeError if a show or a freeze has begun that forbids the next step."""

    def record_commit(self) -> None:
        """Note that the checkout was applied, wholly or in part."""


class Provider(ABC):
    """The hosts of one topology."""

    converges_on_up = False  # new hosts apply the checkout by themselves
    plans_secrets = False  # its own plan has the secrets that `up` generates
    applied_by = "converge"  # the command that applies changed shows and settings
    locating_variables: tuple[str, ...] = (PROJECT_VARIABLE,)  # they decide which cluster a name means
    burst_scale = 1  # the live page's burst is 1:N of a million updates

    def __init__(self, topology: Topology) -> None:
        self.topology = topology

    @property
    def account(self) -> CloudAccount | None:
        return None

    @abstractmethod
    def plan(self, options: PlanOptions) -> Plan:
        """Compare the cluster with its declaration."""

    @abstractmethod
    def check_up(self, options: UpOptions) -> None:
        """Raise PrimetimeError if `up` cannot work. This runs before the lock is taken."""

    @abstractmethod
    def up(self, options: UpOptions, change: GuardedChange, reporter: Reporter) -> Created:
        """Create and start the declared hosts."""

    @abstractmethod
    def plan_down(self, nodes: Sequence[str] | None, options: DownOptions) -> DeletionPlan:
        """List what `remove_nodes` would delete, or `down` if `nodes` is None."""

    @abstractmethod
    def check_down(self, nodes: Sequence[str] | None, options: DownOptions, reporter: Reporter) -> None:
        """Raise PrimetimeError if the deletion cannot work or is not confirmed. This runs before the lock is taken."""

    @abstractmethod
    def down(self, options: DownOptions, reporter: Reporter) -> Deleted:
        """Delete the whole cluster."""

    def list_only_copies(self) -> list[OnlyCopy]:
        """The only copies that `down` would delete outside of the hosts."""
        return []

    def needs_first_converge(self) -> bool:
        """Whether new hosts run no role until the operator converges them."""
        return self.applied_by == "converge" and not self.converges_on_up

    def applying_command(self) -> str:
        """The command that gives the services a changed setting, show or secret."""
        return self.topology.command(self.applied_by)

    def confirm_deleted(self, deleted: Deleted) -> Deleted:
        """Look for leftovers of `down`. This runs after the lock is released, which would count as one."""
        return deleted

    @abstractmethod
    def remove_nodes(self, nodes: Sequence[str], options: DownOptions, reporter: Reporter) -> Deleted:
        """Move the work and data of these hosts to others, and delete them."""

    def abandon_lost(self, nodes: Sequence[str]) -> Deleted | None:
        """Take these hosts off the cluster's list, if all are lost and that deletes nothing. Otherwise None."""
        return None

    @abstractmethod
    def status(self, on_located: Callable[[Inventory], None]) -> Status:
        """Look at the cluster, without a lock. If a host runs, `on_located` is called before any slow step."""

    @abstractmethod
    def doctor(self) -> list[Finding]:
        """Check the prerequisites."""

    @abstractmethod
    def lock(self, command: str) -> AbstractContextManager[Callable[[], None] | None]:
        """Hold the cluster's lock, or raise PrimetimeError with its holder. A lock that expires yields its renewal."""

    @contextmanager
    def rehearsal_lock(self, command: str, progress: Progress) -> Iterator[Callable[[], None] | None]:
        """Exclude at least other rehearsals and `down`."""
        with self.lock(command) as renew:
            yield renew

    def owner_conflict(self) -> OtherCluster | None:
        """The error if the cluster belongs to another topology file. A team's cluster has many checkouts."""
        return None

    def prepare_alone(self, reporter: Reporter) -> Created | None:
        """Do `up --prepare` if it touches only this machine's cache. None if it needs the cluster and its guards."""
        return None

    def require_own_name(self, verb: str, take_over: bool) -> None:  # noqa: B027
        """Raise PrimetimeError if the cluster cannot be created, because another one has its name."""

    def releases(self) -> dict[str, str]:
        """The release of the distribution of each existing host, as far as it can be read."""
        return {}

    def list_undeclared(self) -> list[str]:
        """Hosts that still exist although the topology lacks them, and that a converge must consider."""
        return []

    def advice_to_stop(self) -> str:
        """The way to stop a cluster and keep its data, if the hosts are not on this machine."""
        return "shut the servers down yourself: their services start again when they boot"

    def frozen_groups(self) -> list[str]:
        """The provider's names of the groups under `show freeze`."""
        return []

    def keep_members(self, extended: Topology, old_end: datetime, new_end: datetime) -> list[str]:
        """Let no host leave before a broadcast's new end, which `extended` has. Returns the groups that would."""
        return []

    def require_awake(self) -> None:  # noqa: B027
        """Raise PrimetimeError if the cluster is parked."""

    def is_disposable(self) -> bool:
        """Whether the cluster does not exist yet, and may simply be deleted if its creation is interrupted."""
        return False

    def fault_driver(self) -> MachineDriver | None:
        """The driver that stops, starts and breaks hosts; None unless they are on this machine."""
        return None

    def obstacles(self) -> Obstacles:
        """The limits of the live page and of drills."""
        return Obstacles(faults="only on local hosts", full_disk="only on local hosts")

    def check_purge(self) -> None:  # noqa: B027
        """Raise UsageError if a converge cannot delete the data of removed roles."""

    def after_converge(self, progress: Progress, *, has_failed: bool) -> None:  # noqa: B027
        """Finish a converge, still under its lock."""


def provider_for(topology: Topology) -> Provider:
    """The provider of a topology's hosts."""
    provider: Provider = create_part(topology, "provider")
    return provider
