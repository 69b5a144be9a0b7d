"""`up` and `down` while AWS throttles, resets connections and loses answers: nothing is duplicated or left behind."""

import http.client
import random
import selectors
from collections.abc import Iterator
from typing import Any

import pytest

from primetime.core.waiting import stretch
from primetime.drivers.aws import connection
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.resources.existing import Aws
from tests.support.aws.moto_server import Moto
from tests.support.aws.pauses import shorten_pauses
from tests.support.aws.proxy import LOST, RESET, SILENT, THROTTLED, Proxy, proxy_before
from tests.support.aws.retrying import all_resources, until_done
from tests.support.aws.show_day import EVENING, quiet

pytestmark = pytest.mark.release

WAITED_FOR = {"CreateVpc", "CreateSubnet", "CreateAutoScalingGroup", "RunInstances"}  # the client has to lose patience
MOMENT_S = 0.01


@pytest.fixture
def proxy(moto: Moto, small_bundle: None, monkeypatch: pytest.MonkeyPatch) -> Iterator[Proxy]:
    """A calm one; waits are short, so that a storm takes seconds."""
    shorten_pauses(monkeypatch)
    with proxy_before(moto.url) as proxy:
        monkeypatch.setenv("AWS_ENDPOINT_URL", proxy.url)
        shorten_silences(proxy, monkeypatch)
        yield proxy


def shorten_silences(proxy: Proxy, monkeypatch: pytest.MonkeyPatch) -> None:
    """A client's timeout expires as soon as the proxy has decided not to answer, and not for a slow answer."""
    receive = http.client.HTTPConnection.getresponse

    def getresponse(client: http.client.HTTPConnection) -> http.client.HTTPResponse:
        if f"http://{client.host}:{client.port}" == proxy.url:
            address = client.sock.getsockname()
            with selectors.DefaultSelector() as answer:
                answer.register(client.sock, selectors.EVENT_READ)
                while address not in proxy.silenced and not answer.select(MOMENT_S):
                    pass  # the proxy answers, closes or falls silent within its own timeout
            if address in proxy.silenced:
                proxy.silenced.remove(address)
                assert client.sock.gettimeout() == stretch(connection.TIMEOUT_S)
                client.sock.settimeout(MOMENT_S)
        return receive(client)

    monkeypatch.setattr(http.client.HTTPConnection, "getresponse", getresponse)


def storm(seed: int, **shares: int) -> Any:
    """Of every hundred calls so many meet each fault: none is left out by chance, however many calls it takes."""
    chance, left = random.Random(seed), list[str | None]()

    def faults(action: str) -> str | None:
        if not left:
            left.extend(fault for fault, share in shares.items() for _ in range(share))
            left.extend([None] * (100 - len(left)))
            chance.shuffle(left)
        return left.pop()

    return faults


def calm_pass(moto: Moto) -> dict[str, int]:
    """Run `up` and `down` without faults. Returns what existed in between."""
    empty = all_resources(moto.url)
    assert until_done(up) == 0
    declared = all_resources(moto.url)
    assert until_done(down) == 0
    assert all_resources(moto.url) == empty
    return declared


def up(services: Aws) -> None:
    up_down.up(services, EVENING, quiet)


def down(services: Aws) -> None:
    up_down.down(services, EVENING.name, quiet)


STORMS = [
    pytest.param({THROTTLED: 60}, id="throttled", marks=pytest.mark.release),
    pytest.param({SILENT: 6}, id="half-open", marks=pytest.mark.release),
    pytest.param({LOST: 25}, id="answers lost", marks=pytest.mark.release),
    pytest.param({THROTTLED: 20, RESET: 10, LOST: 8, SILENT: 1}, id="all at once"),
]


@pytest.mark.parametrize("shares", STORMS)
def test_faults_of_aws_cause_no_duplicates_and_no_leftovers(
    shares: dict[str, int],
    proxy: Proxy,
    moto: Moto,
) -> None:
    empty = all_resources(moto.url)
    declared = calm_pass(moto)
    proxy.faults = storm(20261128, **shares)
    until_done(up)
    assert up_down.make_plan(up_down.services(EVENING), EVENING).clear
    assert all_resources(moto.url) == declared
    until_done(down)
    assert all_resources(moto.url) == empty
    assert {fault for _, fault in proxy.seen if fault} == set(shares)


def test_a_resource_whose_answer_was_lost_is_found_and_not_created_again(
    proxy: Proxy,
    moto: Moto,
) -> None:
    empty = all_resources(moto.url)
    unheard: list[str] = []

    def once(action: str) -> str | None:
        if action.startswith(("Create", "Run", "Authorize")) and action not in unheard:
            unheard.append(action)
            return SILENT if action in WAITED_FOR else LOST
        return None

    proxy.faults = once
    until_done(up)
    made = [action for action, _ in proxy.seen]
    assert set(unheard) >= WAITED_FOR
    assert made.count("CreateVpc") == made.count("CreateAutoScalingGroup") == 1
    assert up_down.make_plan(up_down.services(EVENING), EVENING).clear
    proxy.faults = lambda action: None
    until_done(down)
    assert all_resources(moto.url) == empty
