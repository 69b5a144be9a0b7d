"""The certificate's two timers on EC2: `python -m primetime.certificates.scheduled FOLDER`.

The renewer replaces the secret in AWS Systems Manager when it is due. Each collector installs the secret if it serves
another certificate. Both wait while a show is on air or the topology is frozen.
"""

from __future__ import annotations

import json
import logging
import sys
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

from libcloud.common.types import LibcloudError

from primetime.certificates import external_account, pem, renewal, serving
from primetime.core import files
from primetime.core.errors import PrimetimeError
from primetime.core.messages import journal
from primetime.core.shows.recurrence import stored_instants
from primetime.drivers.aws.autoscaling import AutoScalingDriver
from primetime.drivers.aws.ssm_parameters import MAX_BYTES, ParametersDriver
from primetime.drivers.aws.tags import OWNER, is_frozen

PENDING = "pending.pem"  # in the working folder; the unit installs it as root after the run
DNS_SECRET = "dns"  # in FOLDER: the DNS provider's key, and after a space its secret
BINDING_SECRET = "eab"  # in FOLDER: the external account binding


@dataclass(frozen=True)
class Acme:
    """The collectors' settings for ACME."""

    names: list[str]
    directory: str
    dns: str
    email: str
    wait_s: int
    has_binding: bool = False


@dataclass(frozen=True)
class Config:
    """FOLDER/config.json. The renewer has `acme`, and a collector has its `address` and `port`."""

    topology: str
    region: str
    parameter: str
    shows: list[dict[str, Any]]  # as in primetime/inventory/show_schedule.py
    acme: dict[str, Any] = field(default_factory=dict)
    address: str = ""
    port: int = 0


def renew(config: Config, folder: Path, work: Path) -> str:
    """Get a new certificate if the topology or the issuer asks for one. Return a line for the log."""
    from primetime.certificates import acme, dns  # imported late: collectors do not need them

    settings, parameters = Acme(**config.acme), ParametersDriver(region=config.region)
    keys = (folder / DNS_SECRET).read_text().split() if (folder / DNS_SECRET).exists() else []
    records = dns.records(settings.dns, dict(zip((dns.KEY, dns.SECRET), keys, strict=False)))
    binding = external_account.parse((folder / BINDING_SECRET).read_text()) if settings.has_binding else None
    issuer = acme.Issuer(settings.directory, work, settings.email, binding)
    issuer.remove_leftovers(settings.names, records, journal.write)
    stored = parameters.get_parameter(config.parameter)
    reason = renewal.find_reason(
        stored, settings.names, settings.directory, lambda text: journal.write(text, logging.WARNING)
    )
    if not reason:
        return "the certificate is up to date"
    if obstacle := _obstacle(config):
        return f"{reason}, but {obstacle}"
    bundle = renewal.issue_and_store(
        work,
        settings.names,
        settings.directory,
        lambda: issuer.issue(settings.names, records, settings.wait_s, journal.write),
        lambda text: parameters.put_parameter(config.parameter, pem.fit(text, MAX_BYTES), {}, replace=True),
    )
    parameters.erase_history(config.parameter)  # it has the old private key
    return f"renewed until {bundle.ends:%Y-%m-%d}, because {reason}"


def fetch(config: Config, work: Path) -> str:
    """Write the secret to PENDING if this collector serves another certificate. Return a line for the log."""
    (work / PENDING).unlink(missing_ok=True)
    text = ParametersDriver(region=config.region).get_parameter(config.parameter)
    if text is None:
        raise PrimetimeError(f"the secret {config.parameter} does not exist", hint="run primetime certificate renew")
    bundle = pem.read(text)
    bundle.check()
    if serving.served(config.address, config.port) == bundle.certificates[0]:
        return "the collector serves the stored certificate"
    if obstacle := _obstacle(config):
        return f"there is a new certificate, but {obstacle}"
    files.write_text(work / PENDING, bundle.text, mode=0o600)
    return f"installing the certificate that expires on {bundle.ends:%Y-%m-%d}"


def _obstacle(config: Config) -> str | None:
    """Why phones must not be disconnected now; None if they may."""
    now = datetime.now(UTC)
    for show in config.shows:
        for _, begins in stored_instants(show):
            if now < begins - timedelta(seconds=show["lead_s"]):
                break
            if now < begins + timedelta(seconds=show["lasts_s"]):
                return f"{show['name']} is on air"
    groups = AutoScalingDriver(region=config.region).list_auto_scale_groups(ex_tags={OWNER: config.topology})
    return f"{config.topology} is frozen" if any(is_frozen(group.suspended, group.tags) for group in groups) else None


def main(folder: Path) -> int:
    config = Config(**json.loads((folder / "config.json").read_text()))
    Path("metrics.prom").touch()  # the unit passes it on; the alert about expiry needs no metric of these jobs
    try:
        journal.write(renew(config, folder, Path.cwd()) if config.acme else fetch(config, Path.cwd()))
    except (PrimetimeError, LibcloudError, OSError) as error:
        print(error, file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1])))
