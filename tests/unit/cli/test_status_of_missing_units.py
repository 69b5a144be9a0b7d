"""`status` advises a converge for units that do not exist, and the manual's repair for those that do."""

from unittest.mock import Mock

import pytest

from primetime.cli import status_report
from primetime.health.units import Unit
from primetime.inventory import service_health
from primetime.inventory.service_health import Health
from primetime.rolespec import Endpoint
from primetime.topology import load

UNITS = {"primetime-firewall": "base", "primetime-redis": "redis"}
CONVERGE = "next: primetime converge -t demo"
SYSTEMCTL = "next: primetime ssh redis-1 -t demo -- systemctl {} primetime-redis"
START, KILL, RESTART = map(SYSTEMCTL.format, ("start", "kill --signal KILL", "restart"))
NO_DISK = "inactive without the disk /dev/sdb at /srv"
WAITING = "waiting for the disk /dev/sdb at /srv"
STATES = {"active": "up", "not installed": "absent", "hung": "hung", NO_DISK: "down"}
STATES |= dict.fromkeys((WAITING, "waiting to start"), "starting")


@pytest.mark.parametrize(
    ("firewall", "redis", "text", "steps"),
    [
        ("not installed", "not installed", "never converged", [CONVERGE]),
        ("active", "not installed", "primetime-redis is not installed: run converge", [CONVERGE]),
        ("active", NO_DISK, f"primetime-redis is {NO_DISK}", [START]),
        ("active", "hung", "primetime-redis is hung", [KILL, RESTART]),
        ("active", WAITING, f"primetime-redis is {WAITING}", []),
        ("active", "waiting to start", "primetime-redis is waiting to start", []),
    ],
)
def test_the_next_step_fits_the_state_of_a_unit(firewall: str, redis: str, text: str, steps: list[str]) -> None:
    topology = load("demo")
    units = [Unit(name, STATES[why], why) for name, why in zip(UNITS, (firewall, redis), strict=True)]
    seen = {"units": units, "sockets": ""}
    faults = tuple(service_health._unit_faults(UNITS, [], seen))
    health = Health(topology.in_group("redis")[0], faults=faults)
    console = Mock()
    status_report._print_repairs(console, topology, [health])
    lines = [call.args[0] for call in console.print.call_args_list]
    assert str(health) == text
    assert [line.replace("bin/", "") for line in lines if line.startswith("next:")] == steps


def test_a_collector_that_is_not_ready_is_named_with_its_whole_reason() -> None:
    answer = "HTTP/1.1 503 Service Unavailable\r\n\r\nreserve 67108864 bytes: No space left on device\n"
    [fault] = service_health._answer_faults({}, [("collector", Endpoint("http", 8080))], {"8080": answer})
    assert fault.text == "collector is not ready (reserve 67108864 bytes: No space left on device)"
