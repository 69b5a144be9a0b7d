"""Graviton sizes: each machine gets the image and the files of its architecture, and what cannot work is refused."""

import tarfile
from collections.abc import Iterator
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest
from moto.core import DEFAULT_ACCOUNT_ID
from moto.ec2.models import ec2_backends

from primetime.artifacts import bundle, jars
from primetime.artifacts import release as releases
from primetime.artifacts.release import native_code
from primetime.core.architectures import AMD64, ARM64
from primetime.core.errors import UsageError
from primetime.core.paths import cache
from primetime.inventory.host_data import host_data
from primetime.inventory.records import app_release
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.boot import config_bundle
from primetime.providers.ec2.hosts import live
from primetime.providers.ec2.planning import preview
from primetime.providers.ec2.resources.desired_state import desired_resources
from primetime.topology import Topology, parse
from primetime.workflows.app import deploy
from tests.support.aws.moto_server import ARM, IMAGE, Moto
from tests.support.aws.proxy import Proxy, proxy_before

pytestmark = pytest.mark.release

HEAD = """\
name: evening
provider: ec2
region: eu-central-1
zones: [eu-central-1a, eu-central-1b]
network: 10.40.0.0/20
image: bookworm
shows: [quiz]
controllers: [203.0.113.7/32]
partial: true
groups:
"""
SCALING = """\
  edge: {roles: [collector, shipper, guard], size: %s, cores: 2, memory_mb: 4096, min: 1, max: 2, spool_gb: 20}
"""
FIXED = "  inner: {roles: [collector, shipper], size: %s, cores: 2, memory_mb: 4096, count: 1, spool_gb: 20}\n"
QUORUM = "  zk%d: {roles: [zookeeper], size: %s, cores: 2, memory_mb: 4096, count: %d}\n"
WEB = "  web: {roles: [app/web], size: %s, cores: 2, memory_mb: 4096, count: 1}\n"
APP = "app: {name: shop, source: shop, runtime: python}\n"
X86_64, AARCH64 = (b"\x7fELF\x02\x01".ljust(18, b"\0") + bytes([machine, 0]) for machine in (62, 183))


def topology(*lines: str) -> Topology:
    return parse(HEAD + "".join(lines), "evening.yml")


@pytest.fixture
def builds(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Replaces downloads by files that contain their architecture (test_arm64.py runs the real ones)."""
    monkeypatch.setenv("PRIMETIME_CACHE", str(tmp_path / "cache"))
    monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
    built = []

    def install_wheels(tree: Path, lock: Path, python: str, hashed: bool, builder: Any, architecture: str) -> None:
        built.append(architecture)
        tree.mkdir()
        (tree / "wheel").write_text(architecture)

    def compile_loops(architecture: str) -> Path:
        (tmp_path / "loops").write_text(architecture)
        return tmp_path / "loops"

    monkeypatch.setattr(bundle, "install_wheels", install_wheels)
    monkeypatch.setattr(bundle.loops, "ensure", compile_loops)
    monkeypatch.setattr(bundle, "_compile", lambda *_: None)
    (cache() / "jars" / jars.version(jars.SOURCE)).mkdir(parents=True)
    (cache() / "jars" / jars.version(jars.SOURCE) / jars.TAR).touch()
    return built


@pytest.fixture
def aws(moto: Moto, builds: list[str], monkeypatch: pytest.MonkeyPatch) -> Iterator[Proxy]:
    with proxy_before(moto.url) as proxy:
        monkeypatch.setenv("AWS_ENDPOINT_URL", proxy.url)
        yield proxy


def up(declared: Topology) -> None:
    up_down.up(preview.services(declared), declared, lambda _: None, wait=False)
    for template in ec2_backends[DEFAULT_ACCOUNT_ID]["eu-central-1"].launch_templates.values():
        template.tags = template.get_tags()  # moto would list the tags from the template's creation


def built_for(tar: Path | str) -> set[str]:
    with tarfile.open(tar) as archive:
        names = {"wheel", "primetime/core/native/libloops.so"} & set(archive.getnames())
        return {file.read().decode() for name in names if (file := archive.extractfile(name))}


def fetched(declared: Topology, group: str, scratch: Path) -> list[config_bundle.File]:
    """The files that a group's machines select from the manifest, by the rule of bootstrap.py."""
    [template] = [each for each in desired_resources(declared, datetime.now(UTC)) if each.key == ("template", group)]
    selectors = template.details["boot"]["groups"]
    files = config_bundle.files(declared, scratch, lambda _: None)
    return [file for file in files if not file.groups or set(file.groups) & set(selectors)]


@pytest.mark.parametrize(("size", "architecture"), [("c6i.large", AMD64), ("c7g.large", ARM64)])
def test_only_the_architecture_in_use_is_built(size: str, architecture: str, builds: list[str], tmp_path: Path) -> None:
    files = fetched(topology(SCALING % size), "edge", tmp_path)
    assert set(builds) == {architecture}
    assert [(file.groups, built_for(file.path)) for file in files[1:]] == [
        (groups, {architecture}) for groups in ((), ("collector",), ("shipper",), ("guard",))
    ]


def test_in_a_mixed_cluster_each_machine_fetches_its_own_files(builds: list[str], tmp_path: Path) -> None:
    declared = topology(SCALING % "c7g.large", FIXED % "c6i.large")
    for group, architecture, names in (
        ("edge", ARM64, "collector shipper guard"),
        ("inner", AMD64, "collector shipper"),
    ):
        tree, *files = fetched(declared, group, tmp_path)
        assert [Path(file.name).name.partition("-")[0] for file in (tree, *files)] == ["tree", "wheels", *names.split()]
        assert all(built_for(file.path) == {architecture} for file in files)


def test_the_jars_are_shared_by_both_architectures(builds: list[str], tmp_path: Path) -> None:
    declared = topology(QUORUM % (1, "m7g.large", 1), QUORUM % (2, "m6i.large", 2))
    for group in ("zk1", "zk2"):
        names = [Path(file.name).name for file in fetched(declared, group, tmp_path)]
        assert sorted(names) == [jars.TAR, "tree", "wheels"]
    assert len(config_bundle.files(declared, tmp_path, lambda _: None)) == 4


def test_a_converge_installs_the_bundles_that_a_host_fetched_at_boot(aws: Proxy, tmp_path: Path) -> None:
    declared = topology(SCALING % "c6g.large", FIXED % "c6i.large")
    up(declared)
    inventory = live.inventory(declared, here=True)
    architectures = {}
    for node in inventory.topology.nodes:
        group, artifacts = node.name.partition("-")[0], host_data(inventory, node)["artifacts"]
        assert set(artifacts.values()) == {str(file.path) for file in fetched(declared, group, tmp_path) if file.cached}
        architectures[group] = built_for(artifacts["shipper"])
    assert architectures == {"edge": {ARM64}, "inner": {AMD64}}


def test_a_member_keeps_its_bundles_until_it_is_replaced(aws: Proxy) -> None:
    up(topology(SCALING % "c6i.large"))
    inventory = live.inventory(topology(SCALING % "c6g.large"), here=True)
    [member] = inventory.topology.nodes
    assert built_for(host_data(inventory, member)["artifacts"]["shipper"]) == {AMD64}


def test_a_group_that_moves_to_graviton_gets_the_image_for_it(aws: Proxy) -> None:
    before, after = topology(SCALING % "c6i.large"), topology(SCALING % "c6g.large")
    up(before)
    assert preview.make_plan(preview.services(before), before).images == {"edge": IMAGE}
    up(after)
    planned = preview.make_plan(preview.services(after), after)
    assert (planned.images, list(map(str, planned.plan.steps))) == ({"edge": ARM}, [])
    assert preview.make_plan(preview.services(before), before).images == {"edge": IMAGE}


@pytest.mark.parametrize("image", ["bookworm", IMAGE])
def test_sizes_of_two_architectures_in_one_group_are_refused(aws: Proxy, image: str) -> None:
    declared = replace(topology(SCALING % "[c7g.large, c6i.large, c6g.large]"), image=image)
    with pytest.raises(UsageError, match=r"edge mix architectures \(c6i.large is amd64 and c7g.large is arm64\)"):
        preview.make_plan(preview.services(declared), declared)


def release_with(folder: Path, files: dict[str, bytes]) -> releases.Release:
    for name, content in {"Procfile": b"web: ./serve\n", **files}.items():
        (folder / "shop" / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / "shop" / name).write_bytes(content)
    return releases.build("shop", folder / "shop", "python", "bookworm", lambda *_: None)


def test_a_release_with_x86_code_is_not_deployed_to_graviton(aws: Proxy, tmp_path: Path) -> None:
    declared = topology(WEB % "c6g.large", APP)
    up(declared)
    with pytest.raises(UsageError, match=r"x86-64 only \(app/fast.so\), but group web is arm64 \(c6g.large\)"):
        deploy.deploy(declared, release_with(tmp_path, {"fast.so": X86_64}), lambda _: None)
    assert app_release.history(declared).current is None


@pytest.mark.parametrize("is_native", [True, False])
def test_a_plan_for_graviton_checks_the_deployed_release(aws: Proxy, is_native: bool, tmp_path: Path) -> None:
    before, after = (topology(WEB % size, APP) for size in ("c6i.large", "c6g.large"))
    up(before)
    release = release_with(tmp_path, {"fast.so": X86_64} if is_native else {"shop.py": b""})
    app_release.store_release(before, release)
    app_release.record(before, app_release.History(app_release.Deployed(release.version, release.sha256, "")))
    assert preview.make_plan(preview.services(before), before).clear
    if is_native:
        with pytest.raises(UsageError, match=f"release {release.version} of shop has native code for x86-64 only"):
            preview.make_plan(preview.services(after), after)
    else:
        assert preview.make_plan(preview.services(after), after).images == {"web": ARM}


def test_npm_packages_with_binaries_for_both_architectures_are_portable(tmp_path: Path) -> None:
    files = {
        "app/node_modules/both/prebuilds/linux-x64/a.node": X86_64,
        "app/node_modules/both/prebuilds/linux-arm64/a.node": AARCH64,
        "app/node_modules/both/node_modules/@scope/x64/a.node": X86_64,
        "app/node_modules/both/node_modules/@scope/arm/a.node": AARCH64,
        "vendor/fast.so": X86_64,
        "vendor/empty": b"",
    }
    for name, content in files.items():
        (tmp_path / "tree" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "tree" / name).write_bytes(content)
    bundle.pack(tmp_path / "tree", tmp_path / "release.tar")
    only = ["app/node_modules/both/node_modules/@scope/x64/a.node", "vendor/fast.so"]
    assert native_code.x86_only(tmp_path / "release.tar") == only
