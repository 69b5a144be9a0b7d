"""Carries out the steps of a plan. Each step may be interrupted at any point and repeated.

Tags are part of the call that creates a resource, so it can always be found later. A client token or a unique name
makes sure that a repeated call does not create a second one.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from libcloud.common.types import InvalidCredsError

from primetime.core import notices
from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.core.paths import page
from primetime.drivers.aws.errors import (
    AlreadyExists,
    Faulty,
    ImageNotFound,
    NameBusy,
    NoCapacity,
    NoCredentials,
    NotAws,
    NotFound,
    PermissionMissing,
    RoleUnknown,
    Throttled,
    Unanswered,
)
from primetime.providers.ec2 import kinds
from primetime.providers.ec2.kinds import action
from primetime.providers.ec2.planning import plan_text
from primetime.providers.ec2.planning.plan import differs
from primetime.providers.ec2.policies.operator_policy import needs_tag
from primetime.providers.ec2.resources import step_context
from primetime.providers.ec2.resources.dependencies import depends_on
from primetime.providers.ec2.resources.destroy import Remover
from primetime.providers.ec2.resources.lookup import find
from primetime.providers.ec2.resources.resource import Step

_OF_EVERY_CALL = (Unanswered, NotAws, Throttled, InvalidCredsError, NoCredentials)  # later steps would fail too
_HOSTS = ("node", "group")
NAME_FREE_S = 600.0  # S3 frees the name of a deleted bucket within minutes, rarely up to an hour


class Builder(step_context.StepContext):
    """Carries out steps for one topology."""

    taken = 0  # steps of `take_all` that have succeeded

    def take_all(self, steps: Iterable[Step]) -> None:
        """Carry out each step that depends on no failed one. Then raises the first error, and announces the others."""
        try:
            self._take_independent(steps)
        except PrimetimeError as error:
            if not isinstance(error, Unanswered):  # otherwise `up` starts over
                self._announce_first_hosts()
            raise

    def _announce_first_hosts(self) -> None:
        """A new cluster may stay unfinished for days, as during a case with AWS Support."""
        had_hosts = any(kind in _HOSTS for kind, _ in self.found)
        has_hosts = any(kind in _HOSTS for kind, _ in self.ids)
        if has_hosts and not had_hosts:
            notices.send("the hosts that were started cost money until `down`, although the cluster is unfinished")

    def _take_independent(self, steps: Iterable[Step]) -> None:
        errors: list[tuple[Step, PrimetimeError]] = []
        undone: list[Step] = []
        for batch in action.batches(steps):
            step = batch[0]
            if any(depends_on(step, earlier) for earlier in undone):
                undone.append(step)
                continue
            self.progress(plan_text.batch_line(batch) if batch[1:] else plan_text.progress_line(step, self.found))
            if step.resource.kind == "release":  # the caller replaces hosts, in an order that their services decide
                continue
            try:
                self._take_batch(batch)
                self.taken += len(batch)
            except PrimetimeError as error:
                if isinstance(error, _OF_EVERY_CALL):
                    raise
                errors.append((step, error))
                undone.append(step)
        if errors:
            _announce(errors, undone)
            raise errors[0][1]

    def _take_batch(self, steps: Sequence[Step]) -> None:
        if len(steps) == 1:
            self.take(steps[0])
        else:
            step_context.retry_until_visible(
                lambda: action.apply_batch(self, steps), self.progress, "scheduled actions", is_delay
            )

    def take(self, step: Step) -> None:
        """Carry out one step. NotAsDeclared if a resource of another owner has the name."""
        if step.spare:
            Remover(self.aws, self.progress).remove(step.spare)
            return
        what = f"{step.resource.kind} {step.resource.name}"
        try:
            made = step_context.retry_until_visible(
                lambda: self._create_when_name_is_free(step, what), self.progress, what, is_delay
            )
        except AlreadyExists as error:
            made = self._existing(step, what)
            if made is None:
                raise NotAsDeclared(
                    f"{what}: this name belongs to a resource that is not part of {self.topology.name} "
                    f"({error.refusal.message})",
                    hint="rename the topology, or remove that resource",
                ) from error
        if made:
            self.ids[step.resource.key] = made

    def _create_when_name_is_free(self, step: Step, what: str) -> str | None:
        """Create the step's resource. If AWS has not yet released its name, wait."""
        make = kinds.named(step.resource.kind).apply
        return step_context.retry_until_visible(
            lambda: make(self, step), self.progress, what, lambda error: isinstance(error, NameBusy), NAME_FREE_S
        )

    def _existing(self, step: Step, what: str) -> str | None:
        """The resource that an earlier call created, if its answer was lost and it matches the declaration.

        Lists may show it later than its name is taken.
        """

        def look() -> str | None:
            existing = find(self.aws, self.topology.name).get(step.resource.key)
            if existing is None:
                raise _Unseen(f"{what} does not appear in AWS's lists yet")
            return existing.id if not differs(step.resource, existing) else None

        try:
            return step_context.retry_until_visible(
                look, self.progress, what, lambda error: isinstance(error, _Unseen), step_context.UNSEEN_S
            )
        except _Unseen:
            return None


def is_delay(error: Exception) -> bool:
    """Whether the error may be AWS's delay: all resources of the step were found or have just been created."""
    if isinstance(error, PermissionMissing):  # EC2 may not know the tags of a new resource yet
        return needs_tag(error.refusal.action)
    return isinstance(error, (NotFound, RoleUnknown)) and not isinstance(error, ImageNotFound)


def _announce(errors: Sequence[tuple[Step, PrimetimeError]], undone: Sequence[Step]) -> None:
    for step, error in errors:
        notices.send(f"failed: {step.resource.kind} {step.resource.name}: {error.message}")
    failed = [step for step, _ in errors]
    skipped = [f"{step.resource.kind} {step.resource.name}" for step in undone if step not in failed]
    if skipped:
        notices.send(f"skipped, because they depend on a failed step: {', '.join(skipped)}")
    notices.send("all other steps were applied")
    if any(step.resource.kind == "node" and isinstance(error, NoCapacity | Faulty) for step, error in errors):
        notices.send(f"a fixed host stays in its zone; if that zone has failed, see {page('repair/lost-zone.md')}")


class _Unseen(Exception):
    pass
