"""`roll`: replaces the members of scaling groups one by one when their launch template has changed.

A new member counts when it has completed its launch hook (its roles are verified) and the load balancer finds it
healthy. Then an old member is terminated through its hook, which drains it. AWS's own instance refresh does not fit: it
cannot roll back groups that follow `$Latest`, waits for members that their guards protect or terminates them without
asking, and does not report which member failed.

A tag of the group stores the rest of the state: its size when the roll began, the previous version of the template, and
where the roll stopped.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from primetime.core import program
from primetime.core.errors import NotAsDeclared, PrimetimeError, UsageError
from primetime.core.guards import objections
from primetime.core.messages.progress import Progress
from primetime.core.plurals import plural
from primetime.core.waiting import pause
from primetime.drivers.aws.autoscaling import AutoScaleGroup
from primetime.drivers.aws.ec2 import LaunchTemplate
from primetime.inventory import only_copies
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.boot.restored_bundle import restore_user_data
from primetime.providers.ec2.hosts import health
from primetime.providers.ec2.planning import preview, stacks
from primetime.providers.ec2.resources.existing import Aws, ExistingResource, Key
from primetime.providers.ec2.resources.lookup import find
from primetime.providers.ec2.resources.step_context import StepContext
from primetime.providers.ec2.scaling import launch_failures, member_logs
from primetime.providers.ec2.scaling.roll_plan import Move, Next, Part, decide
from primetime.topology import Topology
from primetime.topology.ec2.show_risks import record_image

TAG = "primetime:roll"
GOES_S = up_down.DRAINED_S
SOAK_S = 30.0  # how long a new member must stay healthy before it counts
POLL_S = 2.0
CAME_TO_NOTHING = {"Terminating", "Terminating:Wait", "Terminating:Proceed", "Terminated"}


@dataclass(frozen=True)
class Record:
    """The content of the tag. `version`: from which most old members started; `stopped`: the member that failed."""

    size: int
    version: str
    going: bool = True
    stopped: str = ""

    def __str__(self) -> str:
        state = "going" if self.going else "done"
        return " ".join(
            (f"size={self.size}", f"before={self.version}", state, *([self.stopped] if self.stopped else []))
        )


def read(text: str) -> Record | None:
    """The record in a tag; None if there is none."""
    try:
        size, before, state, *stopped = text.split()
        return Record(
            int(size.removeprefix("size=")), before.removeprefix("before="), state == "going", "".join(stopped)
        )
    except ValueError:
        return None


def roll(
    services: Aws,
    topology: Topology,
    progress: Progress,
    resume: bool = False,
    back: bool = False,
    only: str = "",
    before_move: Callable[[], None] = lambda: None,
    purge: bool = False,
) -> list[str]:
    """Replace all members that differ from their template, in all scaling groups or `only` one; returns the new
    members.

    PrimetimeError if a new member fails, or from `before_move`, which runs before every step. The roll can then be
    resumed or undone. NotAsDeclared if an earlier roll stopped and neither `resume` nor `back` is set.
    OnlyCopyAtRisk if a member cannot send its last log lines, unless `purge` is set.
    """
    joined = []
    for group_roll in _prepare(services, topology, progress, resume, back, only):
        joined += group_roll.run(back, before_move, purge)
    return joined


def describe(
    services: Aws,
    topology: Topology,
    resume: bool = False,
    back: bool = False,
    only: str = "",
    before_move: Callable[[], None] = lambda: None,
) -> list[str]:
    """A sentence for each group about what `roll` would do, or the error with which it would refuse."""
    rolls = _prepare(services, topology, lambda _: None, resume, back, only)
    return [f"group {group_roll.name}: {group_roll.describe(back, before_move)}" for group_roll in rolls]


def _prepare(services: Aws, topology: Topology, progress: Progress, resume: bool, back: bool, only: str) -> list[Roll]:
    existing = find(services, topology.name)
    groups = [thing for thing in existing.values() if thing.kind == "group" and only in ("", thing.name)]
    if not groups:
        raise PrimetimeError(f"{topology.name} is not up", hint=f"start it with {topology.command('up', '--yes')}")
    stacks.refuse_change(topology, existing)
    rolls = [Roll(services, topology, group, existing, progress) for group in groups]
    _require_chosen(rolls, resume, back)
    if not (resume or back):
        _require_applied(services, topology)
    return rolls


def _require_chosen(rolls: Sequence[Roll], resume: bool, back: bool) -> None:
    """An operator must decide what to do about an earlier roll that stopped."""
    stopped = {each.name: each.record.stopped for each in rolls if each.record and each.record.stopped}
    if stopped and not (resume or back):
        places = ", ".join(f"group {group} at {member}" for group, member in stopped.items())
        resume_command = program.command("roll", "--yes", "--resume")
        back_command = program.command("roll", "--yes", "--back")
        raise NotAsDeclared(
            f"the last roll stopped ({places})",
            hint=f"find and repair the cause, then {resume_command}; or restore the previous state with {back_command}",
        )
    if back and not any(each.record for each in rolls):
        raise UsageError("there is no earlier roll to undo")


def _require_applied(services: Aws, topology: Topology) -> None:
    """NotAsDeclared if launch templates are outdated: only `up` changes them, so a roll would miss the changes."""
    steps = [step for step in preview.make_plan(services, topology).plan.steps if step.resource.kind == "template"]
    if steps:
        raise NotAsDeclared(
            f"the launch templates of {topology.name} are outdated ({steps[0]})",
            hint=f"update them first with {topology.command('up', '--yes')}",
        )


class Roll:
    """The roll of one group."""

    def __init__(
        self,
        services: Aws,
        topology: Topology,
        thing: ExistingResource,
        found: Mapping[Key, ExistingResource],
        progress: Progress,
    ) -> None:
        self._aws, self._topology, self._progress = services, topology, progress
        self.name, self._group = thing.name, thing.extra.name
        self._template: LaunchTemplate = found["template", thing.name].extra
        self._thing = thing
        self.record = read(thing.extra.tags.get(TAG, ""))
        self._contents: dict[str, Any] = {}
        self._good_since: dict[str, float] = {}
        self._newcomers: set[str] = set()

    def describe(self, back: bool, go_on: Callable[[], None]) -> str:
        """What `run` would do."""
        if back and not self.record:
            return "it has no earlier roll to undo"
        if back and self.record:
            go_on()
            return f"would restore version {self.record.version} of its launch template, and replace other members"
        old = sorted(each.id for each in self._observe().members if not self._is_current(each.version))
        if old:
            go_on()
        return f"would replace {', '.join(old)}" if old else "every member matches its launch template"

    def run(self, back: bool, go_on: Callable[[], None], purge: bool = False) -> list[str]:
        """Replace members until all match the template; returns the new members."""
        if back:
            if not self.record:
                return []
            go_on()
            self._restore_template(self.record)
        group = self._observe()
        if self.record is None or not self.record.going:
            old = [each for each in group.members if not self._is_current(each.version)]
            if not old:
                self._progress(f"group {self.name}: every member matches its launch template")
                return []
            version = self.record.version if back and self.record else _commonest([each.version for each in old])
            self.record = Record(group.desired, version)
        elif (
            not self.record.size <= group.desired <= self.record.size + 1
        ):  # a show changed the size after the roll had stopped
            self.record = replace(self.record, size=group.desired)
        if not back:
            go_on()
        before = {each.id for each in group.members if self._is_current(each.version)}
        self.record = replace(self.record, stopped="")
        self._write()
        self._progress(
            f"group {self.name}: rolling {plural(len(group.members), 'member')} to version "
            f"{self._template.latest} of the launch template"
        )
        self._replace_all(go_on, purge)
        self.record = replace(self.record, going=False)
        self._write()
        return sorted(self._newcomers - before)

    def _replace_all(self, go_on: Callable[[], None], purge: bool) -> None:
        assert self.record
        told, since = Next(Move.DONE), time.monotonic()
        while True:
            group = self._observe()
            parts = self._parts(group)
            self._require_none_bad(group)
            following = decide(parts, self.record.size, group.desired, group.max_size)
            if following != told:
                told, since = following, time.monotonic()
                self._progress(f"group {self.name}: {following.move.value} {following.member}".rstrip())
            if following.move is Move.DONE:
                return
            if following.move in (Move.AWAIT, Move.DRAIN):
                self._require_in_time(following, time.monotonic() - since)
                pause(POLL_S)
                continue
            go_on()
            self._do(following, purge)

    def _do(self, following: Next, purge: bool) -> None:
        assert self.record
        if following.move is Move.GROW:
            self._aws.scaling.ex_set_desired(self._group, self.record.size + 1)
        elif following.move is Move.SHRINK:
            self._aws.scaling.ex_set_desired(self._group, self.record.size)
        else:
            unsent = member_logs.send(self._aws, self._topology, self.name, [following.member], self._progress)
            objections.enforce(only_copies.objections(self._topology, "roll", unsent, purge))
            only_copies.announce(unsent)
            self._aws.scaling.ex_terminate_member(following.member, shrink=following.move is Move.END)

    def _observe(self) -> AutoScaleGroup:
        found = self._aws.scaling.list_auto_scale_groups([self._group])
        if not found:
            raise PrimetimeError(
                f"group {self.name} was deleted during the roll",
                hint=f"create it again with {self._topology.command('up', '--yes')}",
            )
        return found[0]

    def _parts(self, group: AutoScaleGroup) -> list[Part]:
        """The group's members. New ones count as good after SOAK_S of good health."""
        healthy = health.healthy_targets(self._aws, self._thing)
        good = {
            each.id
            for each in group.members
            if (each.state, each.health) == ("InService", "Healthy") and (healthy is None or each.id in healthy)
        }
        now = time.monotonic()
        self._good_since = {each: self._good_since.get(each, now) for each in good}
        return [
            Part(
                each.id,
                current := self._is_current(each.version),
                each.id in good and (not current or now >= self._good_since[each.id] + SOAK_S),
                each.state in CAME_TO_NOTHING,
            )
            for each in group.members
        ]

    def _is_current(self, version: str) -> bool:
        """Whether a template version equals the latest one in content, which is possible after a rollback."""
        return bool(self._content(version) == self._content(str(self._template.latest)))

    def _content(self, version: str) -> Any:
        if version not in self._contents:
            self._contents[version] = self._aws.ec2.ex_get_launch_template_data(self._template, version)
        return self._contents[version]

    def _require_none_bad(self, group: AutoScaleGroup) -> None:
        """PrimetimeError naming a new member that failed to launch or was terminated."""
        current = {each.id: each for each in group.members if self._is_current(each.version)}
        bad = [each for each in sorted(self._newcomers - current.keys())]
        bad += [each.id for each in current.values() if each.id in self._newcomers and each.state in CAME_TO_NOTHING]
        self._newcomers |= current.keys() - {each for each, one in current.items() if one.state in CAME_TO_NOTHING}
        if bad:
            self._stop(bad[0], "failed its checks or was terminated")

    def _require_in_time(self, following: Next, waited_s: float) -> None:
        limit_s = health.healthy_s(self._topology)
        if following.move is Move.AWAIT and waited_s > limit_s:
            self._stop(
                following.member or "a machine that EC2 does not launch", f"is not healthy after {limit_s:.0f} s"
            )
        if following.move is Move.DRAIN and waited_s > GOES_S:
            self._stop(following.member, f"has not emptied its spool after {GOES_S:.0f} s")

    def _stop(self, member: str, why: str) -> None:
        """Launch nothing more, record the failed member, and raise PrimetimeError. The other members still serve."""
        assert self.record
        self.record = replace(self.record, stopped=member.replace(" ", "_"))
        self._write()
        if self._observe().desired > self.record.size:
            self._take_back_growth()
        bad = launch_failures.explained(self._aws, self._topology.name, launch_failures.Newcomer(self.name, member, ""))
        raise PrimetimeError(
            f"roll stopped: {member} of group {self.name} {why}{f' ({bad.why})' if bad.why else ''}",
            hint=f"{launch_failures.next_step(self._topology, bad)}; the other members still serve. Repair this, then "
            f"continue with {self._topology.command('roll', '--yes', '--resume')}, or undo it with "
            f"{self._topology.command('roll', '--yes', '--back')}",
        )

    def _take_back_growth(self) -> None:
        """Remove the extra member. The group itself must not choose which one: it could take one that serves."""
        assert self.record
        self._aws.scaling.ex_suspend(self._group, ["Launch"])
        try:
            group = self._observe()
            good = [part.id for part in self._parts(group) if part.good or not part.current]
            bad = [each for each in group.members if each.id not in good and each.state not in CAME_TO_NOTHING]
            for each in bad[:1]:
                self._aws.scaling.ex_terminate_member(each.id, shrink=True)
            if not bad and len(good) <= self.record.size:
                self._aws.scaling.ex_set_desired(self._group, self.record.size)
        finally:
            self._aws.scaling.ex_resume(self._group, ["Launch"])

    def _restore_template(self, record: Record) -> None:
        """Make the earlier content of the launch template its latest version, with the present access and calendar."""
        earlier, latest = self._content(record.version), self._content(str(self._template.latest))
        context = StepContext(self._aws, self._topology, {}, self._progress)
        user_data = restore_user_data(context, earlier.get("UserData", ""), latest.get("UserData", ""))
        data = earlier | {"UserData": user_data} if user_data else earlier
        record_image(self._aws.scaling, self._observe(), data["ImageId"])
        if data == latest:
            return
        version = self._aws.ec2.ex_copy_launch_template_version(
            self._template, record.version, data["ImageId"], None if data == earlier else user_data
        )
        self._contents[str(version)] = data
        self._progress(f"group {self.name}: version {version} of its launch template restores version {record.version}")
        self._template = replace(self._template, latest=version)

    def _write(self) -> None:
        self._aws.scaling.ex_tag_auto_scale_group(self._group, {TAG: str(self.record)}, propagate=False)


def _commonest(versions: Sequence[str]) -> str:
    """The most frequent version."""
    return max(sorted(set(versions)), key=versions.count)
