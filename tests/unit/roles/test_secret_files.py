"""No role writes a secret to a file that every user of its host can read."""

import ast
import stat

import pytest
import yaml

from primetime.converge.pyinfra_patches import call_of
from primetime.core.paths import REPO
from primetime.topology import load
from primetime.topology.secrets import topology as secrets
from roles.monitoring import company
from tests.support.hosts.every_role import declare_every_role, prepared

pytestmark = [pytest.mark.merge, pytest.mark.usefixtures("no_local_hosts")]


def test_no_secret_s_file_is_readable_by_others(tmp_path):
    declared = declare_every_role(tmp_path)
    declared["settings"] |= {"monitoring_remote_write": "http://192.0.2.8/write", "monitoring_remote_write_user": "tv"}
    (tmp_path / "first.yml").write_text(yaml.safe_dump(declared))
    secrets.store(load(str(tmp_path / "first.yml"))).set({"monitoring_remote_write_password": "of a person"})
    with prepared(declared, tmp_path) as state:
        calls = [call_of(operation) for host in state.inventory for operation in state.ops[host].values()]
    modes = {(arguments["dest"], arguments["mode"]) for function, arguments in calls if function == "secret_file"}
    assert company.PASSWORD in dict(modes) and len(modes) > 10
    assert [(dest, mode) for dest, mode in modes if int(mode, 8) & stat.S_IRWXO] == []


def test_no_secret_s_file_that_depends_on_a_setting_is_readable_by_others():
    """One topology cannot have every setting, so this reads the calls in the source."""
    modes = {}
    for file in (*REPO.glob("roles/**/*.py"), *REPO.glob("primetime/converge/*.py")):
        for node in ast.walk(ast.parse(file.read_text())):
            if isinstance(node, ast.Call) and ast.unparse(node.func).endswith("secret_file"):
                [mode] = [keyword.value for keyword in node.keywords if keyword.arg == "mode"]
                modes[f"{file}:{node.lineno}"] = ast.literal_eval(mode)
    assert len(modes) > 20
    assert [place for place, mode in modes.items() if int(mode, 8) & stat.S_IRWXO] == []
