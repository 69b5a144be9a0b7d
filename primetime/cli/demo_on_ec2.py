"""`demo --provider ec2`, `demo list`, `demo extend` and `demo end`: demos on one instance each."""

from __future__ import annotations

import argparse
import secrets
import tempfile
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

from primetime.core import files, identity, program
from primetime.core.architectures import of_size
from primetime.core.console import Console, table
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.paths import home
from primetime.drivers.aws.regions import configured_region
from primetime.inventory.ec2.resources import Aws, aws
from primetime.machines.ec2 import base_images, prices
from primetime.machines.ec2.demo import instance, resources
from primetime.machines.ec2.demo.resources import Demo, Launch
from primetime.machines.local.expiry import remaining_text
from primetime.topology import Topology, load
from primetime.topology.abilities import Ability

SIZE, RELEASE = "m6i.xlarge", "bookworm"
LIFETIME = timedelta(hours=4)
SHORTEST = timedelta(minutes=15)  # of a new demo, which first has to start
LONGEST = timedelta(days=6)  # its certificate lasts 160 hours, and is not renewed


def start(arguments: argparse.Namespace, console: Console) -> int:
    topology, lifetime = load(arguments.topology), _lifetime(arguments.expires)
    topology.require(Ability.RUN_HERE, "demo --provider ec2", hint="choose a topology of local hosts, such as demo")
    if lifetime < SHORTEST:
        raise UsageError("--expires is shorter than the demo needs to start", hint="choose 15m or more")
    services, size = _services(arguments), arguments.size or SIZE
    with tempfile.TemporaryDirectory(prefix="primetime-demo-") as scratch:
        instance.pack(topology, tar := Path(scratch, "files.tar.gz"))
        console.print(_cost(size, services.ec2.region_name, lifetime))
        vpc, subnets = resources.network(services, arguments.subnet or "")
        image = base_images.newest(services, RELEASE, of_size(size))
        for ended in (demo for demo in resources.find(services) if demo.has_ended):
            _remove(services, ended.name, console)
        name, expires = f"{topology.name}-{secrets.token_hex(2)}", (datetime.now(UTC) + lifetime).replace(microsecond=0)
        launch = Launch(name, identity.operator(), expires, size, image, vpc, subnets)
        try:
            page = _start(services, launch, topology, tar, _options(arguments), console)
        except BaseException as error:
            _remove(services, name, console)
            if isinstance(error, KeyboardInterrupt):
                return console.fail("interrupted", "nothing is left at AWS", 130)
            raise
    _link_file(name).parent.mkdir(parents=True, exist_ok=True, mode=0o700)
    files.write_text(_link_file(name), page, mode=0o600)
    vote = f"{page.partition('#')[0]}vote"
    console.print(f"presenter: {page}")
    console.print(f"viewers:   {vote}")
    console.print(f"{_end_sentence(name, expires)}. To end it now: {_command(services, 'end', name)}")
    console.result(
        {"name": name, "stage": page, "vote": vote, "expires": expires.timestamp(), "stages": console.stages}
    )
    return 0


def _start(services: Aws, launch: Launch, topology: Topology, tar: Path, options: list[str], console: Console) -> str:
    login = instance.Login.new(tar.parent)
    with console.stage("instance"):
        security_group, address = resources.create(services, launch, login.user_data(launch.expires), console.progress)
        console.progress(f"waiting for a login at {address}")
        config = login.wait(address)
    with console.stage("demo"):
        page = instance.install(config, address, tar, topology, options, console.progress)
    resources.close_ssh(services, security_group)
    return page


def manage(arguments: argparse.Namespace, console: Console) -> int:
    """`list`, `extend` or `end`."""
    if arguments.what == "extend" and arguments.expires is None:
        raise UsageError("demo extend needs the time from now on", hint="add, for example, --expires 2h")
    services = _services(arguments)
    demos = resources.find(services)
    if arguments.what == "list":
        return _list(services, demos, console)
    demo = _chosen(services, demos, arguments.name)
    if arguments.what == "end":
        _remove(services, demo.name, console)
        console.print(f"{demo.name} is deleted")
        console.result({"name": demo.name})
        return 0
    expires = (datetime.now(UTC) + _lifetime(arguments.expires)).replace(microsecond=0)
    if not (demo.group and demo.instances):
        raise PrimetimeError(f"{demo.name} has no instance", hint="start a new demo")
    if expires > (latest := datetime.fromisoformat(demo.group.extra["CreatedTime"]) + LONGEST):
        raise UsageError(f"{demo.name} cannot run beyond {latest:%Y-%m-%d %H:%M} UTC", hint="start a new demo then")
    resources.set_end(services, demo, expires)
    console.print(_end_sentence(demo.name, expires))
    console.result({"name": demo.name, "expires": expires.timestamp()})
    return 0


def _list(services: Aws, demos: list[Demo], console: Console) -> int:
    listed: list[dict[str, Any]] = []
    for demo in demos:
        address, link = resources.address_of(services, demo.instances), _link_file(demo.name)
        state = "running" if address else "ended" if demo.has_ended else "starting or ending"
        links = {"vote": f"https://{address}/vote", "stage": link.read_text() if link.exists() else ""}
        about = {"name": demo.name, "by": demo.by, "state": state, "expires": demo.expires.timestamp()}
        listed.append(about | (links if address else dict.fromkeys(links, "")))
    rows = [
        (demo.name, demo.by, each["state"], f"{demo.expires:%Y-%m-%d %H:%M}", each["vote"], each["stage"])
        for demo, each in zip(demos, listed, strict=True)
    ]
    head = ("name", "by", "state", "ends (UTC)", "viewers", "presenter")
    console.print(table(rows, head) if rows else f"no demo in {services.ec2.region_name}")
    console.result({"region": services.ec2.region_name, "demos": listed})
    return 0


def _chosen(services: Aws, demos: list[Demo], name: str | None) -> Demo:
    """The named demo, or else the only one that this person has."""
    found = [demo for demo in demos if (demo.name == name if name else demo.by == identity.operator())]
    if len(found) != 1:
        problem = f"no demo {name}" if name else f"you have {len(found)} demos"
        hint = f"name one of {_command(services, 'list')}"
        raise UsageError(f"{problem} in {services.ec2.region_name}", hint=hint)
    return found[0]


def _remove(services: Aws, name: str, console: Console) -> None:
    resources.remove(services, name, console.progress)
    _link_file(name).unlink(missing_ok=True)


def _lifetime(seconds: float | None) -> timedelta:
    if seconds is None:
        return LIFETIME
    if not 0 < seconds <= LONGEST.total_seconds():
        raise UsageError(f"a demo on EC2 ends within {LONGEST.days} days", hint="choose a shorter time for --expires")
    return timedelta(seconds=seconds)


def _cost(size: str, region: str, lifetime: timedelta) -> str:
    cost, hours = prices.Bill((size,), resources.DISK_GB, addresses=1).cost(region), lifetime / timedelta(hours=1)
    without = ", ".join([*cost.unknown, "traffic"])
    return (
        f"one {size} in {region} costs ${cost.per_hour:.2f} an hour, ${cost.per_hour * hours:.2f} for {hours:g} h "
        f"(on demand, without {without})"
    )


def _options(arguments: argparse.Namespace) -> list[str]:
    """The options for `demo` on the instance."""
    seed = [] if arguments.seed is None else [f"--seed={arguments.seed}"]
    return [f"--updates={arguments.updates}", *seed, *(f"--with={group}" for group in arguments.also)]


def _end_sentence(name: str, expires: datetime) -> str:
    left = remaining_text(expires.timestamp(), datetime.now(UTC).timestamp())
    return f"{name} ends by itself at {expires:%Y-%m-%d %H:%M} UTC, {left}"


def _services(arguments: argparse.Namespace) -> Aws:
    return aws(arguments.region or configured_region())


def _command(services: Aws, *words: str) -> str:
    return program.command_line(["demo", *words, "--region", services.ec2.region_name])


def _link_file(name: str) -> Path:
    """The presenter's link, which only the machine that has started the demo knows."""
    return home() / "demos" / name
