"""Starts, lists, extends and ends demos that run on one EC2 instance each."""

from __future__ import annotations

import secrets
import tempfile
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path

from primetime.core import files, program
from primetime.core.architectures import of_size
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.guards.refusals import require_named
from primetime.core.messages.progress import SILENT, Reporter
from primetime.core.paths import home
from primetime.core.records import identity
from primetime.core.ssh import logins
from primetime.drivers.aws.configuration import configured_region
from primetime.providers.ec2.boot import base_images
from primetime.providers.ec2.demo import instance, resources
from primetime.providers.ec2.demo.resources import Demo, Launch
from primetime.providers.ec2.resources.existing import Aws, aws
from primetime.topology import Topology
from primetime.topology.abilities import Ability
from primetime.topology.ec2 import prices

SIZE, RELEASE = "m6i.xlarge", "bookworm"
LIFETIME = timedelta(hours=4)
MIN_LIFETIME = timedelta(minutes=15)  # of a new demo, which first has to start
MAX_LIFETIME = timedelta(days=6)  # its certificate lasts 160 hours, and is not renewed


class Interrupted(PrimetimeError):
    """Ctrl-C, after which there is nothing to continue."""

    exit_code = 130


@dataclass(frozen=True, kw_only=True)
class Ec2Options:
    """The options of a demo on EC2. `demo_words` are passed to `demo` on the instance."""

    lifetime_s: float | None = None
    size: str | None = None
    subnet: str | None = None
    demo_words: Sequence[str] = ()


@dataclass(frozen=True)
class CloudDemo:
    """A demo on EC2. `stage` is the presenter's link, if this machine knows it, and `vote` the viewers' link."""

    name: str
    by: str
    state: str
    expires: datetime
    vote: str = ""
    stage: str = ""


def region_or_default(region: str | None) -> str:
    return region or configured_region()


def start(topology: Topology, region: str | None, options: Ec2Options, reporter: Reporter = SILENT) -> CloudDemo:
    """Start a demo. After an error or Ctrl-C, nothing is left at AWS."""
    lifetime = _lifetime(options.lifetime_s)
    topology.require(Ability.RUN_HERE, "demo --provider ec2", hint="choose a topology of local hosts, such as demo")
    if lifetime < MIN_LIFETIME:
        raise UsageError("--expires is shorter than the demo needs to start", hint="choose 15m or more")
    services = _services(region)
    size = options.size or SIZE
    with tempfile.TemporaryDirectory(prefix="primetime-demo-") as scratch:
        instance.pack(topology, tar := Path(scratch, "files.tar.gz"))
        reporter.print(_cost(size, services.ec2.region_name, lifetime))
        vpc, subnets = resources.choose_network(services, options.subnet or "")
        image = base_images.newest(services, RELEASE, of_size(size))
        for ended in (demo for demo in resources.find(services) if demo.has_ended):
            _remove(services, ended.name, reporter)
        name = f"{topology.name}-{secrets.token_hex(2)}"
        expires = (datetime.now(UTC) + lifetime).replace(microsecond=0)
        launch = Launch(name, identity.operator(), expires, size, image, vpc, subnets)
        try:
            page = _start(services, launch, topology, tar, [*options.demo_words], reporter)
        except BaseException as error:
            _remove(services, name, reporter)
            if isinstance(error, KeyboardInterrupt):
                raise Interrupted("interrupted", "nothing is left at AWS") from None
            raise
    _link_file(name).parent.mkdir(parents=True, exist_ok=True, mode=0o700)
    files.write_text(_link_file(name), page, mode=0o600)
    return CloudDemo(name, launch.by, "running", expires, f"{page.partition('#')[0]}vote", page)


def _start(services: Aws, launch: Launch, topology: Topology, tar: Path, options: list[str], reporter: Reporter) -> str:
    login = instance.Login.new(tar.parent)
    with reporter.stage("instance"):
        security_group, address = resources.create(services, launch, login.user_data(launch.expires), reporter.progress)
        reporter.progress(f"waiting for a login at {address}")
        config = login.wait(address)
    try:
        with reporter.stage("demo"):
            page = instance.install(config, address, tar, topology, options, reporter.progress)
    finally:
        logins.close(config, instance.NODE)  # it would stay for later commands, which have no key to the instance
    resources.close_ssh(services, security_group)
    return page


def end(region: str | None, name: str | None, *, dry: bool = False, reporter: Reporter = SILENT) -> str:
    """Delete the named demo, or this person's only one, and return its name."""
    services = _services(region)
    demo = _select_demo(services, name)
    if not dry:
        _remove(services, demo.name, reporter)
    return demo.name


def extend(region: str | None, name: str | None, lifetime_s: float) -> CloudDemo:
    """Let a demo end so many seconds from now."""
    services = _services(region)
    demo = _select_demo(services, name)
    expires = (datetime.now(UTC) + _lifetime(lifetime_s)).replace(microsecond=0)
    if not (demo.group and demo.instances):
        raise PrimetimeError(f"{demo.name} has no instance", hint="start a new demo")
    if expires > (latest := demo.group.extra["CreatedTime"] + MAX_LIFETIME):
        raise UsageError(f"{demo.name} cannot run beyond {latest:%Y-%m-%d %H:%M} UTC", hint="start a new demo then")
    resources.set_end(services, demo, expires)
    return CloudDemo(demo.name, demo.by, "running", expires)


def list_demos(region: str | None) -> list[CloudDemo]:
    """Everybody's demos in a region."""
    services = _services(region)
    demos = []
    for demo in resources.find(services):
        address = resources.address_of(services, demo.instances)
        link = _link_file(demo.name)
        state = "running" if address else "ended" if demo.has_ended else "starting or ending"
        links = (f"https://{address}/vote", link.read_text() if link.exists() else "") if address else ()
        demos.append(CloudDemo(demo.name, demo.by, state, demo.expires, *links))
    return demos


def _select_demo(services: Aws, name: str | None) -> Demo:
    """The named demo, or else the only one that this person has."""
    require_named("the name", name)
    demos = resources.find(services)
    if name:
        matching = [demo for demo in demos if demo.name == name]
    else:
        matching = [demo for demo in demos if demo.by == identity.operator()]
    if len(matching) != 1:
        problem = f"no demo {name}" if name else f"you have {len(matching)} demos"
        hint = f"name one of {program.command_line(['demo', 'list', '--region', services.ec2.region_name])}"
        raise UsageError(f"{problem} in {services.ec2.region_name}", hint=hint)
    return matching[0]


def _remove(services: Aws, name: str, reporter: Reporter) -> None:
    resources.remove(services, name, reporter.progress)
    _link_file(name).unlink(missing_ok=True)


def _lifetime(seconds: float | None) -> timedelta:
    if seconds is None:
        return LIFETIME
    if not 0 < seconds <= MAX_LIFETIME.total_seconds():
        raise UsageError(
            f"a demo on EC2 ends within {MAX_LIFETIME.days} days", hint="choose a shorter time for --expires"
        )
    return timedelta(seconds=seconds)


def _cost(size: str, region: str, lifetime: timedelta) -> str:
    cost = prices.Bill((size,), resources.DISK_GB, addresses=1).cost(region)
    hours = lifetime / timedelta(hours=1)
    without = ", ".join([*cost.unknown, "traffic"])
    return (
        f"one {size} in {region} costs ${cost.per_hour:.2f} an hour, ${cost.per_hour * hours:.2f} for {hours:g} h "
        f"(on demand, without {without})"
    )


def _services(region: str | None) -> Aws:
    return aws(region_or_default(region))


def _link_file(name: str) -> Path:
    """The presenter's link, which only the machine that has started the demo knows."""
    return home() / "demos" / name
