"""The reserved units of a balancer, before a show and at other times."""

from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest

from primetime.drivers.aws.errors import PermissionMissing
from primetime.drivers.aws.load_balancer import Reservation
from primetime.providers.ec2.resources.existing import ExistingResource
from primetime.providers.ec2.scaling import reservations
from primetime.topology import parse
from primetime.topology.safeguards import State, list_safeguards
from tests.support.aws.answers import Answers, refusal, services
from tests.support.aws.topologies import topology

BALANCER = ExistingResource("balancer", "collector", "arn:lb-1")


def warnings(reservation: Reservation | Exception, hours_ahead: int) -> list[str]:
    start = datetime.now(UTC) + timedelta(hours=hours_ahead)
    declared = topology('"2026-11-28 20:35", time_zone: Europe/Berlin', f'"{start:%Y-%m-%d %H:%M}", time_zone: UTC')
    aws = services(balancing=SimpleNamespace(ex_reservation=Answers(reservation)))
    return list(reservations.warnings(aws, declared, [BALANCER]))


def with_second_zone(state: str) -> Reservation:
    return Reservation(5500, {"eu-central-1a": "provisioned", "eu-central-1b": state})


@pytest.mark.parametrize("reservation", [with_second_zone("provisioned"), Reservation(0, {})])
def test_no_warning_precedes_a_show_whose_units_are_in_force_or_were_never_requested(reservation: Reservation) -> None:
    assert warnings(reservation, hours_ahead=5) == []


@pytest.mark.parametrize(("state", "advice"), [("pending", "then wait"), ("failed", "CapacityUnits=5500")])
def test_units_that_a_zone_lacks_are_reported_before_a_show(state: str, advice: str) -> None:
    [warning] = warnings(with_second_zone(state), hours_ahead=5)
    assert f"the 5,500 reserved units of balancer collector are {state} in eu-central-1b: " in warning
    assert advice in warning


def missing(decision: str, reservation: Reservation, hours_ahead: int) -> list[str]:
    start = f'"{datetime.now(UTC) + timedelta(hours=hours_ahead):%Y-%m-%d %H:%M}", time_zone: UTC'
    declared = topology('"2026-11-28 20:35", time_zone: Europe/Berlin', start)
    declared = parse(f"{declared.text}\n{decision}\n", "t.yml")
    aws = services(balancing=SimpleNamespace(ex_reservation=Answers(reservation)))
    undecided = [each.risk for each in list_safeguards(declared) if each[:2] == ("reservation", State.UNDECIDED)]
    return [*undecided, *map(str, reservations.find_missing(aws, declared, [BALANCER]))]


def test_a_team_must_decide_on_a_reservation_and_have_made_it_when_the_show_is_near() -> None:
    none = Reservation(0, {})
    assert missing("", none, hours_ahead=50) == ["the burst can outrun the balancer"]
    assert missing("reservation: none", none, hours_ahead=5) == []
    assert missing("reservation: manual", none, hours_ahead=50) == []
    assert missing("reservation: manual", with_second_zone("pending"), hours_ahead=5) == []
    [problem] = missing("reservation: manual", none, hours_ahead=5)
    assert "has no reservation" in problem and problem.endswith("CapacityUnits=5500")


def test_a_zone_without_a_state_does_not_count_as_provisioned() -> None:
    [warning] = warnings(Reservation(5500, {"eu-central-1a": "provisioned"}), hours_ahead=5)
    assert "not listed in eu-central-1b" in warning


def test_a_refused_read_is_reported_before_a_show() -> None:
    [warning] = warnings(PermissionMissing(refusal("AccessDenied")), hours_ahead=5)
    assert "was not read" in warning


def test_units_long_before_a_show_are_reported_with_their_cost() -> None:
    [warning] = warnings(with_second_zone("provisioned"), hours_ahead=14)
    assert "outside a show, for about 33.00 US dollars an hour: run aws elbv2" in warning
