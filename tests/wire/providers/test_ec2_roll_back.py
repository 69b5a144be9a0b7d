"""`roll --back` on EC2 restores software and settings, but neither access nor the calendar."""

import base64

import boto3
import pytest
import yaml

from primetime.core.errors import NotAsDeclared, PrimetimeError
from primetime.drivers.aws.tags import LAUNCH_IMAGE
from primetime.providers.ec2 import up_down
from primetime.providers.ec2.boot import config_bundle, restored_bundle, user_data
from primetime.topology import parse
from primetime.topology.guarded_keys import with_keys
from tests.support.aws.bundles import boot_settings, bundled_topology, only_topology
from tests.support.aws.moto_server import IMAGE, OWN, REGION
from tests.support.aws.rolling import GROUP, SimulatedGroup
from tests.support.aws.show_day import EVENING, quiet
from tests.support.aws.topologies import QUIET
from tests.support.guarded_cluster import KEY
from tests.support.simulated_ec2.hooks import acting
from tests.support.waiting import sleep_of_this_test

EARLIER = yaml.safe_load(QUIET) | {"operators": {"first": KEY, "former": KEY[:-1] + "B"}}
KEPT = {"operators": {"first": KEY}, "shows": [*EARLIER["shows"], "final"], "controllers": ["203.0.113.9/32"]}


def test_members_get_the_earlier_settings_with_the_present_operators_and_shows(moto, monkeypatch, tmp_path):
    # The earlier user-data starts the module by the name that it had in 0.11.0, and must stay with its bundle.
    present, released = user_data.BOOT, tmp_path / "bootstrap.py"
    released.write_text(present.read_text().replace("primetime.providers", "primetime.machines"))
    world = SimulatedGroup(up_down.services(EVENING), boto3.client("autoscaling", REGION))
    monkeypatch.setattr(config_bundle, "files", only_topology)
    monkeypatch.setattr("primetime.providers.ec2.scaling.roll.SOAK_S", 0.0)
    monkeypatch.setattr("time.sleep", sleep_of_this_test(world.turn))
    with acting():
        later = EARLIER | KEPT | {"settings": EARLIER.get("settings", {}) | {"collector_workers": 3}}
        later["image"] = OWN
        for data in (EARLIER, later | {"shows": [EARLIER["shows"][0] | {"lasts": "1h"}, "final"]}, later):
            monkeypatch.setattr(user_data, "BOOT", released if data is EARLIER else present)
            topology = parse(yaml.safe_dump(data), "evening.yml")
            up_down.up(world.services, topology, quiet, wait=False)
            world.turn()
        world.fails = True
        with pytest.raises(PrimetimeError, match="roll stopped"):
            world.roll(topology)
        world.fails, boot = False, boot_settings(GROUP, "1")

        bucket = boto3.resource("s3", REGION).Bucket(boot["bucket"])
        for prefix in (f"bundles/{boot['version']}/manifest.json", "files/"):
            stored = next(iter(bucket.objects.filter(Prefix=prefix)))
            content = stored.get()["Body"].read()
            stored.put(Body=content + b" ")
            with pytest.raises(PrimetimeError, match="does not match its signature"):
                world.roll(topology, back=True)
            stored.put(Body=content)

        assert len(world.roll(topology, back=True)) == 2
        assert bundled_topology(GROUP) == EARLIER | KEPT
        [template] = world.services.ec2.ex_list_launch_templates({"tag:primetime:name": "collector"})
        program = base64.b64decode(world.services.ec2.ex_get_launch_template_data(template)["UserData"])
        assert b"primetime.machines" in program and b"primetime.providers" not in program
        [group] = world.services.scaling.list_auto_scale_groups([GROUP])
        assert group.tags[LAUNCH_IMAGE] == IMAGE
        assert world.roll(topology, back=True) == [] and set(world.serving().values()) == {"3"}


def test_an_earlier_flow_of_a_removed_show_is_refused():
    flows = {"votes": {"source": "spool", "sink": "kinesis:votes", "shows": ["quiz"]}}
    earlier = yaml.safe_dump(EARLIER | {"flows": flows})
    merged = with_keys(earlier, yaml.safe_dump(EARLIER | {"shows": ["final"]}), restored_bundle.KEPT_KEYS)
    with pytest.raises(NotAsDeclared, match=r"do not fit the earlier topology \(.*quiz"):
        restored_bundle._require_valid(EVENING, earlier, merged)
