"""Follows the section of docs/hosts/connections.md about an existing VPC, with moto as AWS."""

import json
import os
import subprocess
from pathlib import Path

import pytest

from primetime.core.paths import REPO
from tests.support.aws.company import boundary, company
from tests.support.aws.moto_server import Moto
from tests.support.aws.proxy import proxy_before
from tests.support.docs.documented import texts, typed

PAGE = "docs/hosts/connections.md"


@pytest.mark.release
def test_the_page_creates_and_removes_a_cluster_in_an_existing_network(moto: Moto, tmp_path: Path) -> None:
    theirs = company(moto.url)
    [text] = (text for text in texts(PAGE, "yaml") if "vpc:" in text)
    assert boundary(moto.url) in text
    text = text.replace(f"vpc-0{'a' * 16}", theirs.vpc)
    for letter, subnet in zip("abcd", (*theirs.private, *theirs.public), strict=True):
        text = text.replace(f"subnet-0{letter * 16}", subnet)
    (tmp_path / "inventories").mkdir()
    (tmp_path / "inventories" / "company.yml").write_text(text)
    (tmp_path / "primetime.toml").touch()
    before, printed = theirs.described(), {}
    with proxy_before(moto.url) as proxy:
        proxy.answers["GetServiceQuota"] = lambda asked: (200, b'{"Quota": {"Value": 640}}')
        own = {"AWS_ENDPOINT_URL": proxy.url, "PRIMETIME_PROJECT": str(tmp_path), "PRIMETIME_HOME": f"{tmp_path}/home"}
        for command in (command for block in typed(PAGE) for command in block.commands):
            words = ["bash", "-c", f"{REPO}/bin/{command}"]
            done = subprocess.run(words, cwd=tmp_path, env={**os.environ, **own}, capture_output=True, text=True)
            assert done.returncode == 0, f"{command}: {done.returncode}\n{done.stdout[-3000:]}\n{done.stderr[-3000:]}"
            printed[command.split()[1]] = done.stdout
    assert "iam:PermissionsBoundary" in (tmp_path / "policy.json").read_text()
    assert theirs.vpc in json.dumps(json.loads((tmp_path / "stack.json").read_text())["Resources"])
    assert "+ node redis-1" in printed["plan"] and "+ subnet" not in printed["plan"]
    assert "missing:" not in printed["plan"] and "0 resources left" in printed["down"]
    assert theirs.described() == before
