"""Deletes whatever a trial has left, with the caller's own credentials. Its events are invented, so spools go too.

Each new trial first deletes the abandoned ones. Only the service-linked roles that AWS has created stay, at no cost.
After a killed trial, a scheduled action empties the collectors' group at its expiry, if its first `up` had ended.
"""

import shutil
from contextlib import suppress
from datetime import UTC, datetime

from primetime.certificates import acme, dns
from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.waiting import wait_while
from primetime.drivers.aws.errors import (
    ClockWrong,
    CredentialsExpired,
    CredentialsRefused,
    InUse,
    NotFound,
    PermissionMissing,
)
from primetime.drivers.aws.tags import OWNER
from primetime.project.aws_trial import operator_role
from primetime.project.aws_trial.declaration import TEST_ISSUER
from primetime.project.aws_trial.trial import WORK, folder_of
from primetime.providers.ec2 import lock, up_down
from primetime.providers.ec2.resources.existing import Aws

GONE_S = 1200.0


def abandoned(services: Aws) -> list[str]:
    """The trials of this machine, and the expired ones of others. The caller holds the lock of this machine's."""
    trials = operator_role.existing(services).items()
    return sorted(name for name, expires in trials if folder_of(name).exists() or expires < datetime.now(UTC))


def remove(services: Aws, name: str, progress: Progress) -> None:
    """PrimetimeError if something is left. Then the role stays too, so that `abandoned` finds the trial."""

    def sweep() -> str:
        try:
            left = _delete_resources(services, name, progress)
        except CredentialsRefused, CredentialsExpired, ClockWrong, PermissionMissing:
            raise  # waiting does not help
        except PrimetimeError as error:
            return error.message
        return f"{name} still has {', '.join(left)}" if left else ""

    if problem := wait_while(sweep, GONE_S, 5, progress):
        raise PrimetimeError(problem)
    for record in (folder_of(name) / WORK).glob("home/acme/_acme-challenge.*"):
        issuer = acme.Issuer(TEST_ISSUER, record.parent)
        issuer.remove_leftovers([record.name.partition(".")[2]], dns.AtRoute53(services.dns), progress)
    operator_role.delete(services, name)
    shutil.rmtree(folder_of(name) / WORK, ignore_errors=True)


def _delete_resources(services: Aws, name: str, progress: Progress) -> list[str]:
    """Try once, and return the resources that are left."""
    for template in services.ec2.ex_list_launch_templates({f"tag:{lock.TAG}": name}):
        services.ec2.ex_delete_launch_template(template)
    up_down.down(services, name, progress, leave_spools=True)
    for volume in services.volumes.list_volumes({OWNER: name}):
        with suppress(InUse, NotFound):
            services.volumes.destroy_volume(volume.id)
    return up_down.remaining(services, name)[0]
