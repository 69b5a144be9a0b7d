"""Every command names the same number of collectors, and `check` fails for a show that cannot get its hosts."""

import json
import math
import random
import re
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest
import yaml

from primetime.cli import _parser, _run, show
from primetime.core.errors import PrimetimeError
from primetime.core.paths import using_project
from primetime.core.terminal.console import Console
from primetime.providers.plan_warnings import plan_warnings
from primetime.shows.ready.declared import Occasion, broadcast_of, declared_by
from primetime.shows.ready.gauges import Gauges
from primetime.topology import load, parse
from primetime.topology.shows.needed_hosts import find_shortages
from tests.support.production import PRODUCTION

pytestmark = pytest.mark.merge

NOW = datetime.now(UTC)
QUIZ = {"name": "quiz", "start": f"{NOW + timedelta(days=3):%F %R}", "time_zone": "UTC", "lasts": "90m"}
MILLION = QUIZ | {"updates": 10**6, "within": "5s"}


def draw(seed):
    """A topology with one collector at most, and a show that needs more."""
    dice = random.Random(seed)
    quiz = QUIZ | {"updates": dice.randint(500_000, 5_000_000), "within": f"{dice.randint(1, 60)}s"}
    optional = {"phones": dice.randint(60_000, 3_000_000), "batch": dice.randint(1, 8), "connecting": "20s"}
    quiz |= {key: value for key, value in optional.items() if dice.random() < 0.5}
    optional = {"collector_connections": dice.randint(5000, 36_000), "collector_tokens": "marked"}
    optional |= {"collector_workers": dice.randint(1, 4)}
    settings = {key: value for key, value in optional.items() if dice.random() < 0.3}
    group = {"roles": ["collector", "shipper"], "memory_mb": dice.choice([384, 1024, 2048, 8192])}
    data = {"name": f"t{seed}", "provider": "nspawn", "image": "trixie", "partial": True, "shows": [quiz]}
    if seed % 3:
        zones = [f"eu-central-1{letter}" for letter in "abcd"[: dice.randint(2, 4)]]
        data |= {"provider": "ec2", "region": "eu-central-1", "zones": zones, "network": "10.40.0.0/20"}
        group |= {"size": "c6i.large", "cores": dice.choice([1, 2, 4, 8]), "spool_gb": 20}
    group |= {"min": 1, "max": 1} if seed % 3 == 1 or seed % 6 == 2 else {"count": 1}
    return data | {"groups": {"edge": group}, "settings": settings}


def printed(capsys, *words):
    code = _run(list(words), Console("--json" in words))
    return code, capsys.readouterr().out


def result(capsys, *words):
    return json.loads(printed(capsys, *words, "--json")[1].splitlines()[-1])


@pytest.fixture
def project(tmp_path, monkeypatch):
    (tmp_path / "inventories").mkdir()
    (tmp_path / "primetime.toml").touch()
    monkeypatch.chdir(tmp_path)
    with using_project(tmp_path):
        yield tmp_path


def write(project, data):
    file = project / "inventories" / f"{data['name']}.yml"
    file.write_text(yaml.safe_dump(data))
    return str(file)


def test_five_commands_name_the_same_number_of_collectors(project, capsys):
    files = [write(project, draw(seed)) for seed in range(36)]
    problems = "\n".join(result(capsys, "check")["problems"])
    numbers = set()
    for file in files:
        topology = load(file)
        occasion = Occasion(declared_by(topology), broadcast_of(topology, "quiz", NOW), NOW, topology.command)
        with pytest.raises(PrimetimeError) as no_go:
            Gauges(occasion, None).capacity()
        named = {
            "show capacity": result(capsys, "show", "capacity", "quiz", "-t", file)["collectors"],
            "show calendar": result(capsys, "show", "calendar", "-t", file)["shows"][0]["needed"],
            "check": re.search(rf"{topology.name}.yml: show quiz needs ([\d,]+) collectors", problems)[1],
            "plan": re.search(r"(?m)^show quiz needs ([\d,]+) collectors", "\n".join(plan_warnings(topology)))[1],
            "show ready": re.match(r"([\d,]+) collectors are needed", no_go.value.message)[1],
        }
        [number] = {int(str(each).replace(",", "")) for each in named.values()}
        quiz = topology.timed[0]
        remaining = number - (number // len(topology.cloud.zones) if topology.scaling_collectors else 0)
        assert remaining * topology.sizing.connections >= (quiz.phones or math.ceil(quiz.updates / quiz.batch))
        numbers.add(number)
    assert len(numbers) > 25


def production(*shows, **collector):
    data = yaml.safe_load(PRODUCTION) | {"shows": list(shows)}
    data["groups"]["collector"] |= collector
    return data


def shortages(data):
    return [str(problem) for problem in find_shortages(parse(yaml.safe_dump(data), "t.yml"), NOW)]


@pytest.mark.parametrize(("most", "code"), [(42, 0), (41, 3)])
def test_check_passes_with_exactly_enough_collectors(project, capsys, most, code):
    write(project, production(MILLION, max=most))
    found, text = printed(capsys, "check")
    assert found == code
    assert ("needs 42 collectors, but group collector may have 41: raise its max to 42" in text) == bool(code)


def test_overlapping_shows_need_the_sum():
    [problem] = shortages(production(MILLION, MILLION | {"name": "talent"}, max=83))
    assert problem.startswith("shows quiz and talent together need 84 collectors")


@pytest.mark.parametrize(
    ("keys", "is_short"),
    [
        ({"start": "2099-01-01 20:00"}, True),
        ({"start": "2020-01-01 20:00"}, False),
        ({"skip": QUIZ["start"][:10]}, False),
    ],
)
def test_a_distant_show_counts_but_not_a_past_or_cancelled_one(keys, is_short):
    assert bool(shortages(production(MILLION | keys, max=2))) == is_short


def test_stores_and_measured_web_hosts_are_compared_too():
    data = production(MILLION | {"updates": 2 * 10**7, "batch": 20, "phones": 10**6})
    data["groups"]["web"] = {
        "roles": ["app/web"],
        "size": "c6i.large",
        "cores": 2,
        "memory_mb": 4096,
        "min": 1,
        "max": 3,
    }
    [stores] = shortages(data | {"app": {"name": "page", "source": "page"}})
    assert "needs 4 RegionServers, but the topology has 3" in stores
    assert "36 web hosts are needed" in shortages(data | {"app": {"name": "p", "source": "p", "phones_per_s": 100}})[1]


def test_show_capacity_answers_first_and_for_the_declared_shows(project, capsys):
    late = MILLION | {"name": "late", "start": "2099-01-01 20:00", "updates": 2 * 10**6, "repeat": "weekly"}
    file = write(project, production(MILLION, late, "drill"))
    quiz = "show quiz needs 42 collectors for 1,000,000 updates in 5 s from 1,000,000 phones"
    larger = "show late needs 84 collectors for 2,000,000 updates in 5 s from 2,000,000 phones"
    for words, lines in (
        ([], [quiz, larger]),
        (["late-20990108"], [larger]),
        (["quiz", "--updates", "2e6"], [larger.replace("late", "quiz")]),
        (["--updates", "2e6"], [larger.replace("show late needs", "real viewers need")]),
    ):
        assert printed(capsys, "show", "capacity", *words, "-t", file)[1].splitlines()[: len(lines)] == lines
    for name, message in (("quizz", "did you mean quiz"), ("drill", "has no declared audience")):
        with pytest.raises(PrimetimeError, match=message):
            show.run(_parser(words := ["show", "capacity", name, "-t", file]).parse_args(words), Console())


@pytest.mark.parametrize("words", [["-t", "production"], ["--updates", "1e6"]])
def test_the_budget_needs_no_account_and_each_price_has_its_source(capsys, monkeypatch, words):
    monkeypatch.setattr("socket.socket.connect", lambda *_: pytest.fail("it has asked the network"))
    off_air = datetime(2027, 1, 9, 12, tzinfo=UTC)  # on air, the month has only the rest of its first broadcast
    monkeypatch.setattr("primetime.cli.show_capacity.datetime", SimpleNamespace(now=lambda _: off_air))
    budget = result(capsys, "show", "capacity", *words)["budget"]
    assert budget["vcpus"] == {"on-demand": {"peak": 42 * 2 + 22, "most": 90 * 2 + 22}}
    assert budget["reservations"]["quiz"]["units"] == 8250
    assert budget["shows"]["quiz"] == pytest.approx(40 * 2.5 * budget["prices"]["c6i.large"]["price"], abs=0.01)
    assert budget["month"] == pytest.approx(730 * budget["idle_per_hour"] + 5 * budget["shows"]["quiz"], abs=0.1)
    for name, price in budget["prices"].items():
        assert not any(price.values()) if name in budget["unknown"] else all(price.values())
    assert budget["unknown"] and budget["parked_month"] is None


def test_the_budget_has_the_collectors_that_a_low_max_would_refuse(project, capsys):
    file = write(project, production(MILLION, max=10))
    text = printed(capsys, "show", "capacity", "-t", file)[1]
    assert "42 in group collector" in text and "raise its max to 42" in text


@pytest.mark.parametrize("named", [["quiz"], []])
def test_an_audience_of_the_command_line_is_compared_with_the_max(project, capsys, named):
    file = write(project, production(MILLION, max=90))
    for audience, is_too_large in (("3e6", True), ("1e6", False)):
        text = printed(capsys, "show", "capacity", *named, "-t", file, "--updates", audience, "--phones", audience)[1]
        assert ("may have 90: raise its max to 126" in text) == is_too_large


def test_the_price_of_a_show_follows_from_the_rates_beside_it(capsys):
    text = printed(capsys, "show", "capacity", "-t", "production")[1]
    [numbers] = re.findall(r"([\d.]+) more \(([\d.]+)/h instead of ([\d.]+)/h for ([\d.]+) h;", text)
    more, rate, idle, hours = map(float, numbers)
    assert more == pytest.approx((rate - idle) * hours, abs=0.05)
