"""Follows docs/ec2.md: its topology, and its commands one after the other, with moto as AWS."""

from __future__ import annotations

import json
import os
import re
import subprocess
from datetime import datetime, timedelta
from pathlib import Path

import pytest

from primetime.core.paths import REPO
from tests.support.aws.moto_server import Moto, moto, moto_server  # noqa: F401
from tests.support.aws.proxy import proxy_before

PAGE = (REPO / "docs" / "ec2.md").read_text()
COMMANDS = [line[2:] for block in re.findall(r"```console\n(.*?)```", PAGE, re.S) for line in block.splitlines()]
[TOPOLOGY] = re.findall(r"```yaml\n(.*?)```", PAGE, re.S)
REST = "name: production\nprovider: ec2\nnetwork: 10.40.0.0/20\npartial: true\n"  # as in what the page says to copy


def test_the_page_leads_to_a_first_show(moto: Moto, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:  # noqa: F811
    (tmp_path / "inventories").mkdir()
    (tmp_path / "primetime.toml").touch()
    soon = f"{datetime.now() + timedelta(days=3):%Y-%m-%d} 20:15"
    text = re.sub(r'start: "[^"]*"', f'start: "{soon}"', TOPOLOGY)
    (tmp_path / "inventories" / "production.yml").write_text(REST + text)
    price = {"priceDimensions": {"a": {"pricePerUnit": {"USD": "0.1"}}}}
    product = json.dumps({"product": {"attributes": {}}, "terms": {"OnDemand": {"a": price}}})
    said = {}
    with proxy_before(moto.url) as proxy:
        proxy.answers["GetServiceQuota"] = lambda asked: (200, b'{"Quota": {"Value": 640}}')
        proxy.answers["GetProducts"] = lambda asked: (200, json.dumps({"PriceList": [product]}).encode())
        own = {
            "AWS_ENDPOINT_URL": proxy.url,
            "PRIMETIME_PROJECT": str(tmp_path),
            "PRIMETIME_HOME": str(tmp_path / "home"),
        }
        for command in COMMANDS:
            words = ["bash", "-c", command.replace("bin/primetime", str(REPO / "bin" / "primetime"))]
            done = subprocess.run(words, cwd=tmp_path, env={**os.environ, **own}, capture_output=True, text=True)
            assert done.returncode == 0, f"{command}: {done.returncode}\n{done.stdout[-3000:]}\n{done.stderr[-3000:]}"
            said[command.split()[1]] = done.stdout
    assert json.loads((tmp_path / "policy.json").read_text())["Statement"]
    assert list(said) == ["export", "plan", "up", "status", "show", "scale", "down"]
    assert "AWS will refuse" not in said["plan"] and "(AWS price list, " in said["plan"]
    assert re.search(r"collector: phones connect to http://\S+amazonaws\.com", said["up"])
    assert "destroys disk vol-" in said["down"] and "0 resources left, 0.00/h" in said["down"]


def test_the_page_is_short() -> None:
    assert len(PAGE) < 10_500
