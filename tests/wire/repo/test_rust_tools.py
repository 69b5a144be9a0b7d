"""The shell scripts work with the Rust coreutils and sudo-rs."""

import re
import shutil
import subprocess

import pytest

from primetime.core import ssh
from primetime.core.paths import REPO
from primetime.project.scaffolds.pipelines import STEPS
from tests.support.projects import INSTALLED_STEPS
from tests.support.shell import rust_tools
from tests.support.shell.scripts import PIPELINE, options, scripts

pytestmark = [pytest.mark.release, pytest.mark.needs("mmdebstrap")]  # downloads packages of Debian's next release

BUILT_IN = {"echo", "printf", "test", "true", "false", "pwd"}  # to the shell
SYSTEM = {
    "etc/passwd": "root:x:0:0::/root:/bin/sh\n",
    "etc/group": "root:x:0:\n",
    "etc/sudoers": "root ALL=(ALL:ALL) NOPASSWD: ALL\n",
    "etc/pam.d/sudo": "".join(f"{step} required pam_permit.so\n" for step in ("auth", "account", "session")),
    "usr/local/bin/id": "#!/bin/sh\necho 1001\n",  # so that scripts call sudo, which resets root's variables too
    "usr/local/bin/primetime": '#!/bin/sh\necho "$1 $AWS_PROFILE $VAGRANT_HOME"\n',
}


def test_the_coreutils_know_every_option_of_every_script(tmp_path):
    tools = set(rust_tools.link_coreutils(tmp_path / "bin")) - BUILT_IN

    def is_unknown(tool, option):
        command = [tmp_path / "bin" / tool, option, "--help", "--help"]  # the first may be taken for a value
        errors = subprocess.run(command, cwd=tmp_path, input="", capture_output=True, text=True, env={}).stderr
        return re.search("unexpected argument|invalid option|unrecognized option", errors)

    used = {use: script.name for script in scripts() for use in options(script.read_text(), tools)}
    assert is_unknown("df", "-Pj") and ("df", "-Pk") in used and len(used) > 30
    assert {use: script for use, script in used.items() if is_unknown(*use)} == {}


@pytest.fixture(scope="module")
def run_in_system(tmp_path_factory):
    """Runs a command line in a system with only these tools, and returns its output with its errors."""
    root = tmp_path_factory.mktemp("rust") / "root"
    subprocess.run(["cp", "-a", rust_tools.root(), root], check=True)
    for tool in (*(root / rust_tools.COREUTILS).iterdir(), root / "usr/lib/cargo/bin/sudo"):
        (root / "usr/bin" / tool.name).unlink(missing_ok=True)
        (root / "usr/bin" / tool.name).symlink_to(f"/{tool.relative_to(root)}")
    for name, text in (SYSTEM | {"ci/run": PIPELINE.read_text(), INSTALLED_STEPS: STEPS.read_text()}).items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
        (root / name).chmod(0o755)

    def run(line):
        command = ["unshare", "--pid", "--fork", "--mount-proc", f"--root={root}", "sh", "-c", f"exec 2>&1; {line}"]
        variables = {"PATH": "/usr/local/bin:/usr/bin", "AWS_PROFILE": "show", "HOME": "/home/ann"}
        return subprocess.run(command, env=variables, input="", stdout=subprocess.PIPE, text=True).stdout.strip()

    assert run("sudo primetime plain") == "plain"
    yield run
    shutil.rmtree(root)


@pytest.mark.needs("namespaces")
def test_sudo_runs_the_pipeline_s_steps_and_commands_on_servers(run_in_system):
    assert run_in_system("ci/run validate") == "validate"
    assert run_in_system("ci/run restore") == "restore show"
    assert (
        run_in_system(f"SSH_CONNECTION='a b'; {ssh._SUDO} sh -c 'echo $PWD $HOME $SSH_CONNECTION'") == "/root /root a b"
    )


@pytest.mark.needs("namespaces", "ruby")
def test_sudo_keeps_the_variables_of_vagrant(run_in_system):
    [method] = re.findall(r"(?ms)^    def sudo$.*?^    end", (REPO / "vagrant/handover.rb").read_text())
    program = f'{method}\ndef Process.uid = 1001\nputs sudo.join(" ")'
    sudo = subprocess.check_output(
        [shutil.which("ruby"), "-W0", "-e", program],
        env={"AWS_PROFILE": "", "VAGRANT_HOME": "", "HOME": "/"},
        text=True,
    )
    assert run_in_system(f"VAGRANT_HOME=/boxes {sudo.strip()} primetime up") == "up show /boxes"
