"""Follows docs/run/first-show.md and docs/hosts/ec2.md with moto alone, so without the commands that need hosts."""

import json
import re
from pathlib import Path

import pytest

from primetime.providers.ec2.policies.documents import MANAGED_CHARACTERS, characters
from tests.conftest import Cli
from tests.support.aws.moto_server import Moto
from tests.support.aws.proxy import proxy_before
from tests.support.docs.ec2_page import Reader

NEED_HOSTS = ("converge", "verify", "rehearse", "ledger", "show report", "backup", "archive")


@pytest.mark.release
def test_the_page_leads_to_a_first_show(moto: Moto, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    price = {"priceDimensions": {"a": {"pricePerUnit": {"USD": "0.1"}}}}
    product = json.dumps({"product": {"attributes": {}}, "terms": {"OnDemand": {"a": price}}})
    page = Reader(tmp_path, Cli(tmp_path).execute)
    with proxy_before(moto.url) as proxy:
        proxy.answers["GetServiceQuota"] = lambda asked: (200, b'{"Quota": {"Value": 640}}')
        proxy.answers["GetProducts"] = lambda asked: (200, json.dumps({"PriceList": [product]}).encode())
        monkeypatch.setenv("AWS_ENDPOINT_URL", proxy.url)
        monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
        page.create_project(lambda topology: None)
        lines = [line for line in page.lines if not line.removeprefix("primetime ").startswith(NEED_HOSTS)]
        lines = [line.replace("primetime up", "primetime up --no-wait") for line in lines]
        lines = [line.replace("primetime down", "primetime down --purge") for line in lines]  # no host can be asked
        outputs = {line.split()[1]: page.run(line) for line in lines}
    assert characters(json.loads((page.project / "policy.json").read_text())) <= MANAGED_CHARACTERS
    assert list(outputs) == ["export", "certificate", "plan", "up", "status", "show", "scale", "down"]
    assert "AWS will refuse" not in outputs["plan"] and "(AWS price list, " in outputs["plan"]
    assert re.search(r"collector: phones connect to https://vote\.example\.org", outputs["up"])
    assert "destroys disk vol-" in outputs["down"] and "0 resources left, 0.00/h" in outputs["down"]
