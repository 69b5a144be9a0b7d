"""All commands of a show day on EC2, with AWS's documented behaviours at random and an interruption in each command."""

import contextlib
import random
from collections.abc import Callable, Iterator

import boto3
import pytest

from primetime.core.errors import PrimetimeError
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.resources.existing import Aws
from primetime.providers.ec2.scaling import roll
from tests.support import seeds
from tests.support.aws.behaviours import Behaviours, behaving, names
from tests.support.aws.moto_server import REGION, Moto
from tests.support.aws.proxy import Proxy
from tests.support.aws.realistic import RARE
from tests.support.aws.retrying import all_resources
from tests.support.aws.rolling import NEWER, SimulatedGroup
from tests.support.aws.show_day import EVENING, Crash, crashing, quiet
from tests.support.simulated_ec2.hooks import acting

pytestmark = pytest.mark.release

DEATHS = 2  # before a verb is left alone
PATIENCE = 12


@pytest.fixture
def world(aws: Proxy, moto: Moto, monkeypatch: pytest.MonkeyPatch) -> Iterator[SimulatedGroup]:
    """Its machines do what hooks ask for whenever a verb waits."""
    monkeypatch.setattr(roll, "SOAK_S", 0.0)
    with acting():
        world = SimulatedGroup(
            up_down.services(EVENING), boto3.client("autoscaling", region_name=REGION, endpoint_url=moto.url)
        )
        monkeypatch.setattr(roll, "pause", world.turn)
        yield world


def living(world: SimulatedGroup) -> Callable[[str], None]:
    """A verb's progress: members come and go while it says that it waits for them."""

    def progress(text: str) -> None:
        if text.startswith("waiting: "):
            world.turn()

    return progress


@pytest.mark.parametrize("seed", seeds.fixed_and_new([1], 1))
def test_up_plan_scale_roll_and_down_reach_the_declared_state(
    seed: int,
    world: SimulatedGroup,
    aws: Proxy,
    moto: Moto,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    chance, chosen = random.Random(seed), set(names()) - RARE
    empty = all_resources(moto.url)

    def through(verb: Callable[[Aws], object]) -> None:
        """It dies twice at a call, and is repeated until it is done."""
        for attempt in range(DEATHS + PATIENCE):
            if attempt <= DEATHS:  # then what AWS answers late, it has answered at last
                aws.behaviours = behaving(*chosen, chance=chance, share=0.3)
            world.services, world.asked = up_down.services(EVENING), 0
            with monkeypatch.context() as patched, contextlib.suppress(Crash, PrimetimeError):
                if attempt < DEATHS:
                    crashing(patched, chance.randrange(5, 80), chance.random() < 0.5)
                verb(world.services)
                if attempt >= DEATHS:
                    aws.behaviours = Behaviours([])
                    return
        raise AssertionError(f"{PATIENCE} repetitions failed")

    through(lambda services: up_down.up(services, EVENING, quiet, wait=False))
    world.turn()
    through(lambda services: up_down.make_plan(services, EVENING))
    assert up_down.make_plan(world.services, EVENING).clear

    through(lambda services: up_down.scale(services, EVENING, "collector", 3, living(world)))
    assert len(world.serving()) == 3

    through(lambda services: up_down.up(services, NEWER, quiet, wait=False))
    # If `up` dies between a new version and its tag, the next one adds the same version again.
    ec2 = world.services.ec2
    [template] = [each for each in ec2.ex_list_launch_templates() if each.name.endswith("collector")]
    assert ec2.ex_get_launch_template_data(template) == ec2.ex_get_launch_template_data(template, "2")
    through(lambda services: roll.roll(services, NEWER, quiet))
    assert list(world.serving().values()) == [str(template.latest)] * 3
    assert up_down.make_plan(world.services, NEWER).clear

    through(lambda services: up_down.down(services, EVENING.name, living(world), guarded=["collector"]))
    assert all_resources(moto.url) == empty


def test_a_roll_follows_an_up_that_died_before_it_tagged_its_version(
    world: SimulatedGroup, monkeypatch: pytest.MonkeyPatch
) -> None:
    services = world.services
    up_down.up(services, EVENING, quiet, wait=False)
    world.turn()
    create = services.ec2.ex_create_launch_template_version

    def create_and_die(template, data):
        create(template, data)
        raise Crash

    with monkeypatch.context() as patched, pytest.raises(Crash):
        patched.setattr(services.ec2, "ex_create_launch_template_version", create_and_die)
        up_down.up(services, NEWER, quiet, wait=False)
    up_down.up(services, NEWER, quiet, wait=False)
    roll.roll(services, NEWER, quiet)
    assert set(world.serving().values()) == {"3"}
    assert up_down.make_plan(services, NEWER).clear
