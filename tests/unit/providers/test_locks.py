"""The lock that each provider implements, with a second command that really asks for it."""

import fcntl
import os
from contextlib import ExitStack
from types import SimpleNamespace

import pytest
import yaml

from primetime.core import ssh
from primetime.core.filesystem import file_lock
from primetime.core.guards.refusals import Locked
from primetime.drivers.aws.errors import AlreadyExists
from primetime.drivers.ssh import lock as on_servers
from primetime.drivers.ssh.site import OURS, UNREACHABLE, ReachedServer, Site
from primetime.providers.base import provider_for
from primetime.providers.ec2 import lock as on_ec2
from primetime.providers.ec2 import up_down
from primetime.topology import parse
from tests.support.aws.answers import refusal
from tests.support.guarded_cluster import declaration


class Templates:
    """EC2's launch templates, with unique names. Each looks as if another machine had created it."""

    def __init__(self):
        self.existing, self.connection = [], self

    def ex_create_launch_template(self, name, _, tags):
        if any(template.name == name for template in self.existing):
            raise AlreadyExists(refusal("InvalidLaunchTemplateName.AlreadyExistsException"))
        self.existing.append(
            SimpleNamespace(id=f"lt-{os.urandom(8).hex()}", name=name, tags=tags | {"primetime:host": "?"})
        )
        return self.existing[-1]

    def ex_list_launch_templates(self, filters):
        return [each for each in self.existing if filters == {f"tag:{on_ec2.TAG}": each.tags[on_ec2.TAG]}]

    def ex_delete_launch_template(self, template):
        self.existing = [each for each in self.existing if each.id != template.id]

    def invoke(self, _, **values):
        [template] = [each for each in self.existing if [each.id] == values["Resources"]]
        template.tags |= {tag["Key"]: tag["Value"] for tag in values["Tags"]}


@pytest.mark.parametrize("name", ["nspawn", "processes", "ssh", "ec2"])
def test_a_second_command_is_refused_until_the_first_has_ended(name, tmp_path, monkeypatch, no_local_hosts):
    def run_here(_, server, line):
        return ["sh", "-c", line.replace(on_servers.LOCK, str(tmp_path / server)).replace("-w 2", "-n")]

    states, aws = {}, SimpleNamespace(ec2=Templates())
    monkeypatch.setattr(ssh, "command", run_here)
    monkeypatch.setattr(
        Site, "survey", lambda site: [ReachedServer(s, "", states.get(s.name, OURS)) for s in site.servers]
    )
    monkeypatch.setattr(up_down, "services", lambda _: aws)
    first, second = (provider_for(parse(yaml.safe_dump(declaration(name)), "t.yml")) for _ in range(2))
    with first.lock("restore"):
        states["cache-1"] = UNREACHABLE  # the second operator reaches fewer servers
        with pytest.raises(Locked, match="restore"), second.lock("down"):
            pass
    with second.lock("down"):
        pass


def test_a_lock_on_ec2_lasts_from_its_renewal_and_its_loser_does_not_release_the_next_one():
    ec2, now = Templates(), [0]
    with ExitStack() as first, ExitStack() as second:
        renew = first.enter_context(on_ec2.locked(ec2, "t", "restore", lambda: now[0]))
        now[0] = 100
        renew()
        with pytest.raises(Locked):
            second.enter_context(on_ec2.locked(ec2, "t", "up", lambda: on_ec2.LASTS_S + 100))
        second.enter_context(on_ec2.locked(ec2, "t", "up", lambda: on_ec2.LASTS_S + 101))
        first.close()
        assert [template.tags["primetime:command"] for template in ec2.existing] == ["up"]


def test_a_file_that_its_holder_has_just_deleted_is_no_lock(tmp_path, monkeypatch):
    first, flock = ExitStack(), fcntl.flock
    first.enter_context(file_lock.locked(tmp_path / "lock", "first"))
    monkeypatch.setattr(fcntl, "flock", lambda *arguments: first.close() or flock(*arguments))
    with file_lock.locked(tmp_path / "lock", "second"):
        assert file_lock.is_locked(tmp_path / "lock")
