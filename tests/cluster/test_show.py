"""A show's burst on the demo's cluster, and a load plan for it."""

import pytest

from tests.conftest import Demo


def test_a_load_plan_uses_the_addresses_for_phones(demo: Demo) -> None:
    host, _ = demo.endpoint("collector")
    made = demo.json("export", "tsung", "--people", "10")
    assert made["events"] == 30
    assert f'<server host="{host}"' in made["plan"]


@pytest.mark.parametrize("voters", [100_000, pytest.param(1_000_000, marks=pytest.mark.release)])
def test_each_vote_of_a_burst_is_acknowledged_and_stored(
    demo: Demo, voters: int, request: pytest.FixtureRequest
) -> None:
    if voters >= 1_000_000:  # they fill the demo's Redis
        request.addfinalizer(lambda: demo.run("demo", "reset"))
    result = demo.json("rehearse", "--updates", str(voters), "--in", "5s", "--poll", "q1", check=False)
    assert [result[key] for key in ("sent", "acked", "stored", "missing")] == [voters, voters, voters, 0]
