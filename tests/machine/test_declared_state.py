"""After a converge, a host runs what a plain role declares, whatever has happened to the converge before.

The tests share a host. Each one begins with the usual declaration.
"""

import json
import os
import random
import subprocess
from contextlib import contextmanager

import pytest

from primetime.core.paths import REPO
from tests.support import idioms
from tests.support.projects import Project

pytestmark = pytest.mark.release

NAME = "test-declared"
TWIN = "test-declared-twin"
SEEDS = range(int(os.environ.get("DECLARED_SEEDS", "3")))
TOPOLOGY = """\
name: {name}
provider: nspawn
image: bookworm
shows: [quiz]
partial: true
groups:
  box: {{roles: [kiosk, shop], count: 1, memory_mb: 192}}
"""
PUT_BACK = "Its last working files were put back, and it runs on them."
PROGRAM = """\
#!/bin/sh
grep -q '^daemonize' /etc/shop.conf && exit 0
grep -q '^greeting' /etc/shop.conf || { echo "shop.conf has no greeting" >&2; exit 1; }
{ cat /etc/shop.conf /etc/shop.d/* 2>/dev/null; echo "$COLOUR"; } >/run/shop.loaded
exec sleep infinity
"""
ROLE = r"""
import json, os, signal
from io import StringIO
from itertools import count
from pathlib import Path

from pyinfra import host, state
from pyinfra.facts.files import File
from pyinfra.operations import crontab, files, server, systemd
from pyinfra.operations.util import any_changed

wanted = json.loads(Path("wanted.json").read_text())
commands = count(1)

def interrupt(*_):
    if next(commands) == wanted["ends_at"]:
        if wanted["is_killed"]:
            os.kill(os.getpid(), signal.SIGKILL)
        raise OSError("the drawn failure")

def put(dest, text, mode="644"):
    return files.put(name=f"Write {dest}", src=StringIO(text), dest=dest, mode=mode)

def put_unit(name, *lines):
    text = "\n".join(["[Service]", *lines, "[Install]", "WantedBy=multi-user.target\n"])
    return put(f"/etc/systemd/system/{name}.service", text)

state.before_command.append(interrupt)
files.put(src="roles/shop/shop", dest="/usr/local/bin/shop", mode="755")
read = [put("/etc/shop.conf", wanted["conf"] + "\n")]
read += [put(f"/etc/shop.d/{name}", text + "\n") for name, text in wanted["parts"].items()]
units = [put_unit("shop", "ExecStart=/usr/local/bin/shop", "Restart=on-failure", "ExecReload=/bin/kill -HUP $MAINPID")]
if colour := wanted["colour"]:
    units.append(put("/etc/systemd/system/shop.service.d/colour.conf", f"[Service]\nEnvironment=COLOUR={colour}\n"))
helpers = {
    name: put_unit(name, f"ExecStartPre=/bin/sh -c 'echo {text} >/run/{name}.loaded'", "ExecStart=/bin/sleep infinity")
    for name, text in wanted["helpers"].items()
}
server.user(name="Add ada", user="ada", shell="/bin/bash", password="*", public_keys=wanted["keys"])
for name in wanted["admins"]:
    put(f"/etc/sudoers.d/{name}", f"{name} ALL=(ALL) ALL\n", mode="440")
for name in wanted["allowed"]:
    files.line(name=f"Allow {name}", path="/etc/cron.allow", line=name)
for name, (hour, command) in wanted["jobs"].items():
    crontab.crontab(name=f"Schedule {name}", cron_name=name, minute=0, hour=hour, command=command)
systemd.daemon_reload(name="Read the units", _if=any_changed(*units, *helpers.values()))
systemd.service(name="Restart the shop", service="shop", restarted=True, _if=any_changed(*read, *units))
for name, unit in helpers.items():
    systemd.service(name=f"Restart {name}", service=name, restarted=True, enabled=True, _if=unit.did_change)
systemd.service(name="Keep the shop running", service="shop", enabled=True)
exec(wanted["more"])
"""
USUAL = {
    "conf": "greeting = hello",
    "parts": {"a": "1"},
    "colour": "red",
    "helpers": {"shop-mail": "1"},
    "keys": [],
    "admins": ["ada"],
    "allowed": ["root", "ada"],
    "jobs": {"all": [5, "/bin/echo --all"], "tidy": [3, "rm -f /var/tmp/shop/*.gz"]},
    "more": "",
    "ends_at": 0,
    "is_killed": False,
}
LOOK = r"""
cd /etc
find shop.conf shop.d sudoers.d systemd/system/shop* -type f -printf '%m ' -exec sha1sum {} \; 2>/dev/null | sort
for unit in shop shop-mail shop-feed; do
    systemctl show --property=Id,ActiveState,UnitFileState,NeedDaemonReload $unit
    ! systemctl -q is-active $unit || cat /run/$unit.loaded
done
ls systemd/system/multi-user.target.wants | grep shop
crontab -l | grep . | paste - - | sort
sort cron.allow ~ada/.ssh/authorized_keys
find /etc/kiosk* /opt/kiosk /opt/pages /usr/bin/kiosk* /usr/local/bin/kiosk* /etc/cron.d/kiosk* \
    /etc/systemd/system/kiosk* /usr/lib/systemd/system/kiosk* ! -type d -printf '%p %m %l\n' 2>/dev/null | sort |
    while read -r path rest; do echo "$path $rest"; sort "$path" 2>/dev/null; done
for unit in kiosk kiosk-job.timer; do systemctl show -p Id,ActiveState,UnitFileState,NeedDaemonReload $unit; done
cat /run/kiosk.loaded ~bo/.ssh/authorized_keys 2>/dev/null | grep . | sort
ls /var/lib/primetime-kept 2>/dev/null || true
"""


@pytest.fixture(scope="module")
def converged(tmp_path_factory):
    project = Project(tmp_path_factory.mktemp("project"), REPO / "bin")
    project.write("primetime.toml", f'topology = "{NAME}"')
    project.write("roles/shop/deploy.py", ROLE)
    project.write("roles/shop/shop", PROGRAM)
    for name, text in idioms.SOURCES.items():
        project.write(f"roles/kiosk/{name}", text)
    for name in (NAME, TWIN):
        project.write(f"inventories/{name}.yml", TOPOLOGY.format(name=name))
    try:
        declare(project, ends_at=12)
        project.shell("primetime up --yes")
        project.shell("primetime converge", 1)
        declare(project)
        yield project, project.shell("primetime converge").stdout
    finally:
        project.shell(f"primetime down -t {TWIN} --yes --purge; primetime down -t {NAME} --yes --purge")


@pytest.fixture
def project(converged):
    project, _ = converged
    yield project
    declare(project)
    project.shell("primetime converge")


def declare(project, kiosk=(), **changes):
    project.write("roles/kiosk/deploy.py", "\n".join([idioms.HEAD, "server.shell([])", *kiosk]))
    project.write("wanted.json", json.dumps(USUAL | changes))


def on(project, command, topology=NAME):
    return project.shell(f'primetime ssh -t {topology} -q box-1 -- "$COMMAND"', COMMAND=command).stdout.strip()


def converge(project, code=0, **changes):
    declare(project, **changes)
    done = project.shell("primetime converge", code)
    return done.stdout + done.stderr


def list_pending(project):
    changes = json.loads(project.shell("primetime converge --dry-run --json").stdout)["changes"]
    return [change["operation"].partition(" | ")[2] for change in changes]


@contextmanager
def replacing(project, template, text):
    project.write(template, text)
    try:
        yield
    finally:
        (project.folder / template).unlink()


def test_a_resumed_first_converge_is_one_line_and_the_next_one_changes_nothing(converged, project):
    _, output = converged
    assert "set up box-1: " in output and "changed box-1" not in output
    assert json.loads(project.shell("primetime converge --json").stdout)["changes"] == []


def test_verify_fails_while_a_restart_is_due_and_the_next_converge_runs_it(project):
    converge(project, 1, conf="greeting = evening", jobs={"new": [1, "true"]}, ends_at=3, is_killed=True)
    declare(project, conf="greeting = evening")
    verified = project.shell("primetime verify", 3)
    assert "Restart the shop" in verified.stdout + verified.stderr
    assert "Restart the shop" in list_pending(project)
    converge(project, conf="greeting = evening")
    assert "evening" in on(project, "cat /run/shop.loaded")
    assert list_pending(project) == []


@pytest.mark.parametrize("conf", ["greting = hello", "daemonize"])
def test_a_plain_service_that_crashes_or_ends_gets_its_file_back(project, conf):
    assert PUT_BACK in converge(project, 1, conf=conf)
    assert on(project, "systemctl is-active shop; cat /etc/shop.conf") == "active\ngreeting = hello"
    declare(project)
    assert list_pending(project) == []


def test_a_reload_that_ends_the_service_is_undone(project):
    more = 'systemd.service(service="shop", reloaded=True, _if=put("/etc/shop.extra", "x").did_change)'
    assert PUT_BACK in converge(project, 1, more=more)
    assert on(project, "systemctl is-active shop; ls /etc/shop.extra 2>/dev/null || true") == "active"


def test_a_file_goes_back_if_the_role_s_own_check_fails_before_the_restart(project):
    more = (
        'extra = put("/etc/shop.extra", "x")\n'
        'server.shell("false", _if=extra.did_change)\n'
        'systemd.service(service="shop", restarted=True, _if=extra.did_change)'
    )
    output = converge(project, 1, conf="greeting = taken", more=more)
    assert "shop had not taken the change of /etc/shop.extra, so that was put back." in output
    assert on(project, "cat /etc/shop.conf; ls /etc/shop.extra 2>/dev/null || true") == "greeting = taken"


def test_a_withdrawn_instance_stops_and_a_withdrawn_group_is_left(project):
    look = "systemctl is-active work@1 work@2; systemctl is-enabled work@2; id -nG ada"
    kept = 'put_unit("work@", "ExecStart=/bin/sleep infinity"); systemd.service("work@1", enabled=True)'
    converge(project, more=f'{kept}; systemd.service("work@2", enabled=True); server.user("ada", groups=["sudo"])')
    assert on(project, look).split() == ["active", "active", "enabled", "ada", "sudo"]
    converge(project, more=kept)
    assert on(project, look).split() == ["active", "inactive", "disabled", "ada"]


def test_a_service_of_no_role_that_ran_before_must_still_run_unless_an_operation_has_stopped_it(project):
    on(project, "printf '[Service]\\nExecStart=/bin/sleep 9999\\n' >/etc/systemd/system/theirs.service")
    on(project, "systemctl start theirs")
    output = converge(project, 1, more="server.shell(\"kill $(pgrep -xf '/bin/sleep 9999')\")")
    assert "Keep theirs running failed" in output and "it is inactive" in output
    on(project, "systemctl start theirs")
    converge(project, more='systemd.service(service="theirs", running=False)')


def test_status_sees_a_failed_service_that_a_role_has_installed(project):
    on(project, "systemctl kill --signal=KILL shop-mail")
    done = project.shell("primetime status --check", 3)
    assert "shop-mail.service is failed" in done.stdout + done.stderr
    on(project, "systemctl restart shop-mail")
    project.shell("primetime status --check")


def test_a_withdrawn_file_that_was_edited_on_the_host_stays_and_is_named_once(project):
    converge(project, parts={"a": "1", "edited": "2"})
    on(project, "echo 3 >>/etc/shop.d/edited")
    assert "/etc/shop.d/edited stays: its role no longer declares it, but it was changed" in converge(project)
    assert "edited" not in converge(project)
    on(project, "rm /etc/shop.d/edited && systemctl restart shop")


def test_a_file_that_is_declared_only_while_it_is_missing_stays(project):
    more = 'host.get_fact(File, "/etc/shop.key") or put("/etc/shop.key", "generated once")'
    converge(project, more=more)
    converge(project, more=more)
    assert on(project, "cat /etc/shop.key") == "generated once"


def with_site(name, text, handler=idioms.RELOAD):
    return [
        *idioms.service("/etc"),
        f"changes = [write('/etc/kiosk/available/{name}', {text!r})]",
        f"changes += [files.link('/etc/kiosk/enabled/{name}', target='../available/{name}')]",
        handler,
    ]


@pytest.mark.parametrize(
    "handler", [idioms.RELOAD, "systemd.service('kiosk', restarted=changes[0].changed)"], ids=["reload", "restart"]
)
def test_a_renamed_file_goes_in_the_trial_of_its_successor_and_comes_back_with_it(project, handler):
    look = "cd /etc/kiosk; find . ! -type d -printf '%p %l\\n' | sort; cat /run/kiosk.loaded; systemctl is-active kiosk"
    converge(project, kiosk=with_site("news", "site", handler))
    converge(project, kiosk=with_site("news", "site", handler))
    before = on(project, look)
    assert PUT_BACK in converge(project, 1, kiosk=with_site("10-news", "site\nbroken", handler))
    assert on(project, look) == before
    converge(project, kiosk=with_site("10-news", "site", handler))
    assert on(project, look) == before.replace("news", "10-news")
    assert list_pending(project) == []


def test_a_service_that_fails_without_a_withdrawn_file_gets_it_back_and_the_other_removals_are_made(project):
    needing = ["write('/etc/kiosk/spare', 'yes')", "changes = [write('/etc/kiosk/needed', 'yes')]"]
    unit = "[Service]\nExecStartPre=/bin/cat /etc/kiosk/needed\nExecStart=/bin/sleep infinity"
    service = [f"write('/etc/systemd/system/kiosk.service', {unit!r})", "systemd.service('kiosk')"]
    handler = "systemd.service('kiosk', restarted=True, _if=any_changed(*changes))"
    converge(project, kiosk=[*needing, *service, handler])
    assert PUT_BACK in converge(project, 1, kiosk=service)
    assert on(project, "systemctl is-active kiosk; find /etc/kiosk -type f") == "active\n/etc/kiosk/needed"


def test_a_converge_exits_with_3_until_a_withdrawn_key_is_gone_and_its_advice_ends_that(project, keys):
    converge(project, keys=keys[:2])
    on(project, "sed -i '$s/^/no-pty /' ~ada/.ssh/authorized_keys")
    assert "still gives access" in converge(project, 3, keys=keys[:1])
    advice = converge(project, 3, keys=keys[:1]).partition("end it with ")[2].splitlines()[0]
    project.shell(advice)
    converge(project, keys=keys[:1])
    assert on(project, "cat ~ada/.ssh/authorized_keys") == keys[0]


def test_the_host_undoes_rules_of_the_firewall_that_cut_the_connection(project):
    template = "templates/base/firewall.nft.j2"
    dropping = "chain cut { type filter hook input priority -5; tcp dport 22 drop; }"
    with replacing(project, template, f"{(REPO / template).read_text()}\ntable inet primetime {{\n{dropping}\n}}\n"):
        output = converge(project, 1)
    assert "primetime-firewall admits no new login" in output and PUT_BACK in output
    assert "chain cut" not in on(project, "nft list ruleset")


def test_the_host_undoes_settings_of_sshd_that_admit_no_login(project):
    with replacing(project, "templates/base/sshd.conf.j2", "DenyUsers root\n"):
        output = converge(project, 1)
    assert "ssh admits no new login" in output and PUT_BACK in output


def test_the_host_deletes_a_role_s_table_that_cuts_the_connection(project):
    table = "table inet theirs { chain input { type filter hook input priority 0; policy drop; }; }"
    output = converge(project, 1, more=f"server.shell({f'echo {table!r} | nft -f -'!r})")
    assert "connection was cut, so the change of the firewall's table inet theirs" in output


def draw(generator, keys):
    def some(names):
        return [name for name in names if generator.random() < 0.6]

    commands = ["/bin/echo", "/bin/echo --all", "rm -f /var/tmp/shop/*.gz", r"date +\%F | grep '[0-9]'"]
    return {
        "kiosk": idioms.draw(generator, idioms.ON_A_HOST),
        "conf": f"greeting = {generator.choice(['hello', 'evening'])}",
        "parts": {name: str(generator.randrange(2)) for name in some("abc")},
        "colour": generator.choice(["", "red", "blue"]),
        "helpers": {name: str(generator.randrange(2)) for name in some(["shop-mail", "shop-feed"])},
        "keys": some(keys),
        "admins": some(["ada", "daemon"]),
        "allowed": ["root", *some(["ada", "daemon"])],
        "jobs": {name: [generator.randrange(3), generator.choice(commands)] for name in some(["all", "tidy", "day"])},
    }


@pytest.fixture(scope="module")
def keys(tmp_path_factory):
    files = [tmp_path_factory.mktemp("key") / "key" for _ in range(3)]
    for file in files:
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "ada", "-f", file], check=True)
    return [file.with_suffix(".pub").read_text().strip() for file in files]


@pytest.mark.parametrize("seed", SEEDS)
def test_after_an_interruption_and_one_more_converge_the_host_equals_a_new_one(project, keys, seed):
    generator = random.Random(seed)
    old, new = draw(generator, keys), draw(generator, keys)
    converge(project, **old)
    declare(project, **new)
    ends_at = generator.randint(1, len(list_pending(project)))
    converge(project, 1, **new, ends_at=ends_at, is_killed=bool(seed % 2))
    converge(project, **new)
    assert list_pending(project) == []
    project.shell(f"primetime up -t {TWIN} --yes && primetime converge -t {TWIN}")
    try:
        assert on(project, LOOK) == on(project, LOOK, TWIN)
    finally:
        project.shell(f"primetime down -t {TWIN} --yes --purge")
