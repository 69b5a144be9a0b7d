"""The steps of show.feature with the command line: a specification that producers can read, too."""

from __future__ import annotations

from typing import Any

import pytest
from pytest_bdd import given, parsers, scenarios, then, when

from tests.conftest import Demo

scenarios("show.feature")


def test_a_load_plan_uses_the_addresses_for_phones(demo: Demo) -> None:
    host, _ = demo.endpoint("collector")
    made = demo.json("export", "tsung", "--people", "10")
    assert made["events"] == 30
    assert f'<server host="{host}"' in made["plan"]


@given("a show on a converged cluster", target_fixture="cluster")
def _(demo: Demo) -> Demo:
    return demo


@when(parsers.parse("{people} people answer"), target_fixture="certificate")
def _(cluster: Demo, people: str, request: pytest.FixtureRequest) -> dict[str, Any]:
    voters = people.replace(",", "")
    if int(voters) >= 1_000_000:  # they fill the demo's Redis
        request.addfinalizer(lambda: cluster.run("demo", "reset"))
    return cluster.json("rehearse", "--updates", voters, "--in", "5s", "--poll", "q1", check=False)


@then("each answer was acknowledged")
def _(certificate: dict[str, Any]) -> None:
    assert certificate["acked"] == certificate["sent"]


@then("none is missing in the store")
def _(certificate: dict[str, Any]) -> None:
    assert (certificate["missing"], certificate["stored"]) == (0, certificate["sent"])
