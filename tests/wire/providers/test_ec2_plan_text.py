"""The output of `plan` for reviewers: what AWS would refuse, changes and costs; and `image: bookworm`."""

import json
import re
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest

from primetime import cli
from primetime.core.errors import PrimetimeError
from primetime.core.terminal.console import Console
from primetime.drivers.aws.service_quotas import QuotasDriver
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.planning import preview
from primetime.providers.ec2.planning.plan_text import progress_line
from primetime.topology import Topology, parse
from primetime.topology.ec2 import prices
from primetime.topology.ec2.prices import ADDRESS, BALANCER, DISK, Bill
from tests.support.aws.moto_server import ARM, IMAGE, NEWER, Moto, public_access_options
from tests.support.aws.moto_server import _image as image_of
from tests.support.aws.proxy import Proxy, proxy_before
from tests.support.aws.show_day import quiet
from tests.support.aws.topologies import QUIET

pytestmark = pytest.mark.release


def topology(*edits: tuple[str, str]) -> Topology:
    text = QUIET
    for old, new in edits:
        assert old in text
        text = text.replace(old, new)
    return parse(text, "evening.yml")


@pytest.fixture
def aws(
    moto: Moto,
    small_bundle: None,
    monkeypatch: pytest.MonkeyPatch,
    tmp_path: Path,
) -> Iterator[Proxy]:
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path))
    with proxy_before(moto.url) as proxy:
        monkeypatch.setenv("AWS_ENDPOINT_URL", proxy.url)
        proxy.answers["GetServiceQuota"] = lambda asked: (200, json.dumps({"Quota": {"Value": 64}}).encode())
        yield proxy


def foreseen(declared: Topology) -> tuple[str, str]:
    """(what AWS will refuse, what else is told), each in one line."""
    services = preview.services(declared)
    found = preview.check_preflight(services, declared, preview.make_plan(services, declared))
    return "; ".join(found.refused), "; ".join(found.warned)


def test_a_valid_plan_has_no_warnings(aws: Proxy) -> None:
    assert foreseen(topology()) == ("", "")


@pytest.mark.parametrize(("mode", "effect"), [("block-ingress", "no phone"), ("block-bidirectional", "no host")])
def test_a_plan_warns_of_an_account_that_blocks_public_access(aws: Proxy, mode: str, effect: str) -> None:
    aws.answers["DescribeVpcBlockPublicAccessOptions"] = lambda _: (200, public_access_options(mode).encode())
    refused, warned = foreseen(topology())
    assert not refused and warned.startswith(f"VPC Block Public Access is on ({mode}), so {effect}")


@pytest.mark.parametrize(
    ("edit", "says"),
    [
        ((IMAGE, "ami-0123456789abcdef9"), "image ami-0123456789abcdef9 does not exist in eu-central-1"),
        ((IMAGE, ARM), "size c6i.large of group collector is x86_64, but its image is arm64"),
        (("size: m6i.large", "size: m6x.large"), "size m6x.large of group cache does not exist in eu-central-1"),
        (("size: m6i.large", "size: p5.48xlarge"), "zone eu-central-1a has no p5.48xlarge, which cache-1 needs"),
    ],
)
def test_up_refuses_a_plan_that_aws_would_refuse(edit: tuple[str, str], says: str, aws: Proxy) -> None:
    declared = topology(edit)
    assert says in foreseen(declared)[0]
    with pytest.raises(PrimetimeError, match=f"nothing was changed: .*{says}"):
        up_down.up(preview.services(declared), declared, quiet)
    assert "CreateVpc" not in [action for action, _ in aws.seen]


def test_a_zone_that_does_not_exist_is_refused_with_those_that_do(aws: Proxy) -> None:
    refused = foreseen(topology(("eu-central-1a", "eu-central-1d")))[0]
    assert "which cache-1 needs (offered in eu-central-1a, eu-central-1b, eu-central-1c)" in refused


def test_risky_settings_are_reported(aws: Proxy) -> None:
    edits = (("controllers: [203.0.113.7/32]", "controllers: []"), (", disk_gb: 20", ""), ("max: 12", "max: 60"))
    refused, warned = foreseen(topology(*edits))
    assert refused == ""
    assert "controllers is empty, so no machine accepts SSH" in warned
    assert "group cache stores data on root disks, which are deleted with their machines: set disk_gb" in warned
    assert "quota is 64 on-demand vCPUs in eu-central-1, but evening needs 8 to 124" in warned


def test_spot_members_count_against_their_own_quota(aws: Proxy, monkeypatch: pytest.MonkeyPatch) -> None:
    quotas = {"L-1216C47A": 18, "L-34B43A08": 8, "L-F678F1CE": 5}
    monkeypatch.setattr(QuotasDriver, "quota", lambda self, service, code: quotas[code])
    assert foreseen(topology(("max: 12", "max: 10, spot_share: 0.5"))) == ("", "")
    refused, warned = foreseen(topology(("max: 12", "max: 12, spot_share: 0.5")))
    assert refused == "" and "on-demand" not in warned
    assert "quota is 8 spot vCPUs in eu-central-1, but evening needs 0 to 10" in warned and "L-34B43A08" in warned


def launch(size: str, count: int, **more: object) -> None:
    """Instances that belong to no topology."""
    ask = preview.services(topology()).ec2.connection.invoke
    ask("RunInstances", ImageId=IMAGE, InstanceType=size, MinCount=count, MaxCount=count, **more)


def test_other_instances_of_the_account_use_up_the_quota(aws: Proxy) -> None:
    launch("g5.16xlarge", 1)  # this family has another quota
    launch("m6i.16xlarge", 1, InstanceMarketOptions={"MarketType": "spot"})
    assert foreseen(topology()) == ("", "")
    launch("m6i.xlarge", 10)
    assert "64 on-demand vCPUs in eu-central-1 and other instances use 40, but" in foreseen(topology())[1]
    launch("m6i.xlarge", 5)
    refused, warned = foreseen(topology(("max: 12", "max: 12, spot_share: 0.5")))
    assert "other instances use 60, but evening needs 8 to 18" in refused
    assert "64 spot vCPUs in eu-central-1 and other instances use 64, but evening needs 0 to 10" in warned


def test_instances_that_already_run_are_not_refused_for_the_quota(aws: Proxy) -> None:
    up_down.up(preview.services(topology()), topology(), quiet, wait=False)
    launch("m6i.xlarge", 15)
    refused, warned = foreseen(topology(("max: 12", "max: 11")))
    assert refused == "" and "other instances use 60, but" in warned


def test_missing_permissions_are_named_before_anything_is_created(aws: Proxy) -> None:
    result = "<member><EvalActionName>ec2:CreateVpc</EvalActionName><EvalDecision>implicitDeny</EvalDecision></member>"
    answer = f"<R><SimulatePrincipalPolicyResult><EvaluationResults>{result}</EvaluationResults>"
    aws.answers["SimulatePrincipalPolicy"] = lambda asked: (
        200,
        f"{answer}</SimulatePrincipalPolicyResult></R>".encode(),
    )
    assert (
        "these credentials lack permissions (ec2:CreateVpc): bin/primetime export iam-policy -t"
        in foreseen(topology())[1]
    )


def test_a_check_that_fails_to_run_stops_nothing(aws: Proxy) -> None:
    refusal = json.dumps({"__type": "AccessDeniedException", "message": "no"}).encode()
    aws.answers["GetServiceQuota"] = lambda asked: (400, refusal)
    refused, warned = foreseen(topology())
    assert refused == "" and "could not be checked in advance: servicequotas:GetServiceQuota" in warned


def test_a_first_plan_fits_two_screens_and_v_lists_what_it_counts(aws: Proxy, capsys: pytest.CaptureFixture) -> None:
    def plan(*words: str) -> str:
        cli._run(["plan", "-t", "production", *words], Console(verbose="-v" in words))
        return capsys.readouterr().out

    short, full = plan(), plan("-v")
    assert len(short.splitlines()) <= 80
    assert re.search(r"\+ \d roles with \d+ statements", short)
    rules = re.findall(r"    \+ (?:tcp|udp) \d+ from", full)
    assert f"+ {len(rules)} rules (open to everyone: tcp 8080 of collector)" in short
    assert "+ node store-1" in short
    assert "ec2:DeleteVolume" in full and "primetime:shipped is set" in full


def test_changes_are_described_in_words(aws: Proxy) -> None:
    first = topology()
    services = preview.services(first)
    up_down.up(services, first, quiet, wait=False)
    changed = topology(("203.0.113.7/32", "198.51.100.7/32"), (IMAGE, NEWER))
    plan_text = "\n".join(preview.explain_steps(services, changed, preview.make_plan(services, changed), in_full=False))
    assert "~ rules cache\n    + tcp 22 from 198.51.100.7/32\n" in plan_text
    assert "    - tcp 22 from 203.0.113.7/32" in plan_text
    assert f"~ template cache\n    image: {IMAGE} → {NEWER}" in plan_text
    by_hand = {"IpProtocol": "tcp", "FromPort": 22, "ToPort": 22, "Ipv6Ranges": [{"CidrIpv6": "::/0"}]}
    cache = preview.make_plan(services, first).found["security-group", "cache"].id
    services.ec2.connection.invoke("AuthorizeSecurityGroupIngress", GroupId=cache, IpPermissions=[by_hand])
    planned = preview.make_plan(services, first)
    assert preview.explain_steps(services, first, planned) == ["~ rules cache", "    - tcp 22 from ::/0"]
    assert progress_line(planned.plan.steps[0], planned.found) == "~ rules cache: - tcp 22 from ::/0"
    assert up_down.up(services, first, quiet, wait=False) == 1
    assert preview.make_plan(services, first).clear


def test_debian_s_newest_image_is_chosen_once_and_kept(
    aws: Proxy,
    moto: Moto,
    tmp_path: Path,
) -> None:
    from moto.core import DEFAULT_ACCOUNT_ID
    from moto.ec2.models import ec2_backends
    from moto.ec2.models.amis import Ami

    declared = topology((IMAGE, "bookworm"), ("size: m6i.large", "size: m6g.large"))
    services, saved = preview.services(declared), tmp_path / "plan.json"
    planned = preview.make_plan(services, declared)
    assert planned.images == {"collector": IMAGE, "cache": ARM}
    preview.save(planned, declared, saved)
    backend = ec2_backends[DEFAULT_ACCOUNT_ID]["eu-central-1"]
    newer = image_of(NEWER, "debian-12-amd64-20261201-2300", "")
    newer["creation_date"] = datetime(2026, 12, 1, tzinfo=UTC)
    backend.amis[NEWER] = Ami(backend, **newer)
    up_down.up(services, declared, quiet, saved, wait=False)
    assert preview.make_plan(services, declared).clear  # also when Debian has published another one
    assert preview.make_plan(services, declared, {}).images["collector"] == NEWER


def test_the_evening_s_peak_disks_balancers_and_addresses_are_in_the_cost(aws: Proxy) -> None:
    def products(asked: dict[str, Any]) -> tuple[int, bytes]:
        terms = {"OnDemand": {"a": {"priceDimensions": {"b": {"pricePerUnit": {"USD": "0.5"}}}}}}
        usages = ("EUC1-EBS:VolumeUsage.gp3", "EUC1-LoadBalancerUsage", "EUC1-PublicIPv4:InUseAddress", "BoxUsage")
        every = [json.dumps({"product": {"attributes": {"usagetype": each}}, "terms": terms}) for each in usages]
        return 200, json.dumps({"PriceList": every}).encode()

    declared = topology()
    planned = preview.make_plan(preview.services(declared), declared)
    assert planned.costs.now == Bill()
    assert (planned.costs.idle.balancers, planned.costs.idle.addresses, planned.costs.idle.disks_gb) == (
        1,
        6,
        2 * 20 + 6 * 20,
    )
    assert len(planned.costs.peak.sizes) == len(planned.costs.idle.sizes) + 4  # six collectors in the show
    assert "unknown for gp3 disk, balancer, public address" in "\n".join(planned.text_lines())
    aws.answers["GetProducts"] = products
    preview.refresh_prices(planned)
    assert {prices.price(each, "eu-central-1").per_hour for each in (DISK, BALANCER, ADDRESS, "c6i.large")} == {0.5}
    assert planned.costs.idle.cost("eu-central-1").unknown == ()
    assert "(AWS price list, 20" in "\n".join(planned.text_lines())
