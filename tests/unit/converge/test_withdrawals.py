"""What a role declares no more goes only if it is the role's own, and unchanged. The host is a local folder."""

import json
import os
import random
import subprocess
import textwrap
from pathlib import Path
from types import SimpleNamespace

import pytest
from pyinfra.api import StringCommand
from pyinfra.connectors.util import CommandOutput, OutputLine

from primetime.converge import host_programs
from primetime.converge.dry_run.plan import performed_changes
from primetime.converge.put_back import kept_files, on_host
from primetime.converge.removal import declared, item_states, items, items_on_host, replaced, steps
from primetime.converge.removal.record import Record, Resources
from primetime.converge.removal.withdrawals import Withdrawals
from primetime.health import units
from tests.support import idioms, seeds
from tests.support.project_deploys import outcomes, prepared, run

pytestmark = pytest.mark.merge

RECORDED = Path(__file__).parent.parent / "recorded/declared_of_0.12.0.json"
PUT = "write('$/rule', 'rule')"
FIRST, SECOND, _ = idioms.KEYS
RULE = "ada ALL=(ALL) NOPASSWD: /usr/bin/[a-z]*"


def call(program, function, host=None, /, **arguments):
    return json.loads(json.dumps(getattr(program, function)(**json.loads(json.dumps(arguments)))))


class CallInProcess(StringCommand):
    def __init__(self, program, function, /, **arguments):
        super().__init__(function)
        self._call = lambda: call(program, function, **arguments)

    def execute(self, state, host, connector_arguments):
        try:
            self._call()
        except SystemExit as failure:
            return False, CommandOutput([OutputLine("stderr", str(failure))])
        return True, CommandOutput([])


class Host:
    """Calls the programs for hosts in this process. `calls` has their commands for systemd."""

    def __init__(self, project, folder, monkeypatch):
        self.project = project
        self.folder = folder / "root"
        self.calls = []
        self.record = Record()
        self.items = folder / "declared.json"
        for name in ("etc/sudoers.d", "usr/bin", "usr/local/bin"):
            (self.folder / name).mkdir(parents=True)
        (self.folder / "bin").symlink_to("usr/bin")
        for name, text in idioms.SOURCES.items():
            project.write(f"roles/trial/{name}", text)
        monkeypatch.setattr(items_on_host, "PATH", str(self.items))
        monkeypatch.setattr("primetime.converge.removal.withdrawals._READ", f"cat {self.items} 2>/dev/null")
        monkeypatch.setattr(item_states, "REPLACED", str(folder / "replaced"))
        monkeypatch.setattr(replaced, "FOLDER", str(folder / "replaced"))
        monkeypatch.setattr(
            item_states, "UNIT_FOLDERS", [f"{self.folder}/{top}/systemd/system" for top in ("etc", "lib")]
        )
        monkeypatch.setattr(item_states, "_is_packaged", lambda item: False)
        monkeypatch.setattr(kept_files, "FOLDER", str(folder / "kept"))
        monkeypatch.setattr(on_host, "LOCK", str(folder / "lock"))
        monkeypatch.setattr(on_host, "AWAITS_LOGIN", str(folder / "awaits"))
        monkeypatch.setattr(on_host, "_is_up", lambda service: False)
        monkeypatch.setattr(host_programs, "call", call)
        monkeypatch.setattr(host_programs, "silent_call", CallInProcess)
        monkeypatch.setattr(units, "run", lambda *words: self.calls.append(" ".join(words)) or "")

    def plan(self, *lines):
        code = "\n".join(["server.shell([])", *lines]).replace("$/", f"{self.folder}/")
        self.state = prepared(self.project, idioms.HEAD, "if host.name == 'a':", textwrap.indent(code, "    "))
        withdrawals = Withdrawals(self.state, self.state.inventory.get_host("a"), self.record, query)
        roles = {"trial": withdrawals.before.roles.get("trial", Resources()) | withdrawals.declarations.roles["trial"]}
        change = steps.HostChange(steps.backup_steps(withdrawals.declarations, query), Record(roles), Record(roles))
        return withdrawals, withdrawals.add_to(change)

    def converge(self, *lines, fails=False):
        """Returns the reasons for which things stay. `open_access` has the rest, and `changes` the changes."""
        withdrawals, change = self.plan(*lines)
        withdrawals.record_beginning()
        self.failures = self._run_steps(change, steps.Phase.REMOVE)
        self.failures += [failure["said"] for failure in run(self.state)[0]]
        self.failures += self._run_steps(change, steps.Phase.TIDY)
        assert bool(self.failures) == fails, self.failures
        withdrawals.record_end()
        self.record = change.after
        self.open_access = list(withdrawals.list_open_access())
        self.changes = [step.name for step in change.steps] + performed_changes(self.state)
        return list(change.kept.values())

    def _run_steps(self, change, phase):
        failures = []
        for command in (command for step in change.steps if step.phase == phase for command in step.commands):
            if isinstance(command, str):
                subprocess.run(command, shell=True, check=True)
            else:
                failures += command.execute(self.state, self.state.inventory.get_host("a"), {})[1].stderr_lines
        return failures

    def look(self):
        """Each file with its sorted lines, and each link with its target."""
        found = {}
        for path in self.folder.rglob("*"):
            name = str(path.relative_to(self.folder))
            if path.is_symlink() and name != "bin":
                found[name] = str(path.readlink()).removeprefix(str(self.folder))
            elif path.is_file():
                found[name] = sorted(path.read_text().splitlines())
        return found


def query(command):
    return subprocess.run(command, shell=True, capture_output=True, text=True).stdout.strip()


@pytest.fixture
def host(project, tmp_path, monkeypatch):
    monkeypatch.setattr(os, "fsync", lambda _: None)
    return Host(project, tmp_path / "host", monkeypatch)


@pytest.fixture
def without_backups(monkeypatch):
    """As for a role with services."""
    monkeypatch.setattr(declared, "has_no_service", lambda group: False)


def test_a_file_and_a_line_go_and_leave_no_record(host):
    (host.folder / "list").write_text("theirs\n")
    host.converge(PUT, "files.line(path='$/list', line='ours')", "files.line(path='$/new', line='ours')")
    assert host.converge() == []
    assert host.look() == {"list": ["theirs"]} and not host.items.exists()


@pytest.mark.parametrize("reason", ["was there before", "was changed on the host", "belongs to a package", "is data"])
def test_any_other_file_stays_and_is_named_once(host, reason, monkeypatch, without_backups):
    file = host.folder / "rule"
    if reason == "was there before":
        file.write_text("theirs")
    monkeypatch.setattr(items, "data_dirs", lambda groups: [str(host.folder)] if reason == "is data" else [])
    host.converge(PUT)
    if reason == "was changed on the host":
        file.write_text("edited")
    monkeypatch.setattr(item_states, "_is_packaged", lambda item: reason == "belongs to a package")
    [named] = host.converge()
    assert reason in named
    assert host.converge() == [] and file.exists()


def test_an_overwritten_file_comes_back_whichever_way_its_path_was_spelt(host):
    (host.folder / "bin/tool").write_text("theirs\n")
    host.converge("write('$/bin/tool', 'ours')")
    host.converge("write('$/usr/bin/tool', 'ours')")
    assert (host.changes, host.look()) == ([], {"usr/bin/tool": ["ours"]})
    assert host.converge() == []
    assert host.look() == {"usr/bin/tool": ["theirs"]} and not Path(replaced.FOLDER).exists()


def test_a_line_that_was_there_before_stays(host):
    (host.folder / "list").write_text("theirs\n")
    host.converge("files.line(path='$/list', line='theirs')")
    assert len(host.converge()) == 1
    assert host.look() == {"list": ["theirs"]}


def test_a_withdrawn_line_does_not_come_back_with_an_overwritten_file(host):
    (host.folder / "rule").write_text("theirs\n")
    host.converge("files.line(path='$/rule', line='rule')")
    assert host.converge(PUT) == [] and host.look() == {"rule": ["rule"]}
    host.converge()
    assert host.look() == {"rule": ["theirs"]}


LINK = "files.link(path='$/theme', target='$/theme-1')"
OLD_THEME = "write('$/theme-1/css', 'old')"
LIMIT = "files.line(path='$/conf', line='limit = {}')"
KEY_LINE = "files.line(path='$/authorized_keys', line='{}')"
EDITS = {
    "second spelling": (["write('$/bin/tool', 'x')"], ["write('$/usr/bin/tool', 'x')"], {"usr/bin/tool": ["x"]}),
    "through a link of the same converge": (
        [OLD_THEME],
        [LINK, "write('$/theme/css', 'old')"],
        {"theme": "/theme-1", "theme-1/css": ["old"]},
    ),
    "through a link of a command": (
        [OLD_THEME],
        ["server.shell('ln -s theme-1 $/theme')", "write('$/theme/css', 'old')"],
        {"theme": "theme-1", "theme-1/css": ["old"]},
    ),
    "by an operation of the role": (["write('$/x', 'banner')"], ["write_banner('$/x')"], {"x": ["banner"]}),
    "by a nested operation": ([PUT], [f"python.call(function=lambda: {PUT})"], {"rule": ["rule"]}),
    "link to folder": (
        [OLD_THEME, LINK],
        [OLD_THEME, "write('$/theme/css', 'new')"],
        {"theme-1/css": ["old"], "theme/css": ["new"]},
    ),
    "folder to link": (
        ["write('$/theme/css', 'new')"],
        [OLD_THEME, LINK],
        {"theme": "/theme-1", "theme-1/css": ["old"]},
    ),
    "link to file": (
        [PUT, "files.link(path='$/x', target='rule')"],
        [PUT, "write('$/x', 'own')"],
        {"rule": ["rule"], "x": ["own"]},
    ),
    "file to link": (["write('$/theme', 'x')"], [LINK], {"theme": "/theme-1"}),
    "file to folder": ([PUT], ["write('$/rule/part', 'x')"], {"rule/part": ["x"]}),
    "file to line": ([PUT], ["files.line(path='$/rule', line='other')"], {"rule": ["other"]}),
    "shortened line": ([LIMIT.format(100)], [LIMIT.format(10)], {"conf": ["limit = 10"]}),
    "line that another has hidden": (
        [LIMIT.format(100), LIMIT.format(10)],
        [LIMIT.format(10)],
        {"conf": ["limit = 10"]},
    ),
    "line to replacement": (
        [LIMIT.format(1)],
        ["files.line(path='$/conf', line='^limit', replace='limit = 1')"],
        {"conf": ["limit = 1"]},
    ),
    "shortened comment of a key": (
        [KEY_LINE.format(f"{FIRST} bo@laptop")],
        [KEY_LINE.format(f"{FIRST} bo")],
        {"authorized_keys": [f"{FIRST} bo"]},
    ),
}


@pytest.mark.parametrize("edit", EDITS)
def test_after_an_edit_the_host_has_what_is_declared_and_no_more(host, edit):
    old, new, wanted = EDITS[edit]
    host.converge(*old)
    assert host.converge(*new) == []
    assert (host.look(), host.open_access) == (wanted, [])


@pytest.mark.parametrize("edit", ["shortened line", "file to link"])
def test_a_dry_run_shows_the_change_of_an_operation_that_a_withdrawn_item_hides(host, edit):
    old, new, _ = EDITS[edit]
    host.converge(*old)
    before = host.look()
    host.plan(*new)
    assert outcomes(host.state)[-1] == "changes" and host.look() == before


def test_one_removal_that_fails_does_not_stop_the_others_and_is_tried_again(host, monkeypatch):
    host.converge(*(f"write('$/{name}', 'x')" for name in "abc"))
    unlink = Path.unlink

    def refusing(path, **options):
        if path.name == "a":
            raise PermissionError(1, "Operation not permitted")
        unlink(path, **options)

    with monkeypatch.context() as patch:
        patch.setattr(Path, "unlink", refusing)
        host.converge(fails=True)
    assert host.failures == [f"{host.folder}/a cannot be removed: Operation not permitted"]
    assert list(host.look()) == ["a"]
    host.converge()
    assert host.look() == {}


def test_while_its_successor_is_not_written_a_file_stays_but_access_ends(host):
    host.converge(PUT, KEY_LINE.format(FIRST))
    host.converge("server.shell('false')", "write('$/successor', 'rule')", fails=True)
    assert list(host.look()) == ["rule"]
    host.converge("write('$/successor', 'rule')")
    assert list(host.look()) == ["successor"]


ASK = "host.get_fact(File, '$/rule')"
CONDITIONAL = [
    f"{ASK} or {PUT}",
    f"write('$/other', 'x').changed and {PUT}",
    f"if write('$/other', 'x').will_change:\n    {PUT}",
    f"def add():\n    if {ASK}:\n        return\n    {PUT}\nadd()",
    f"def add():\n    {PUT}\ndef has_rule():\n    return {ASK}\nif not has_rule():\n    add()",
    "missing = [path for path in ['$/rule'] if not host.get_fact(File, path)]\nfor p in missing: write(p, 'x')",
    f"paths = []\nif not {ASK}:\n    paths.append('$/rule')\ndef add(ps): [write(p, 'x') for p in ps]\nadd(paths)",
    f"for path in ['$/rule']:\n    if {ASK}:\n        continue\n    {PUT}",
    f"try:\n    {ASK}['size']\nexcept TypeError:\n    {PUT}",
    f"exec({f'{ASK} or {PUT}'!r})",
]


@pytest.mark.parametrize("code", CONDITIONAL)
def test_a_file_that_depends_on_the_state_of_the_host_stays_until_its_operation_is_deleted(host, code):
    host.converge(code)
    assert ["may follow from a fact" in reason for reason in host.converge(code)] == [True]
    assert "rule" in host.look()
    host.converge()
    assert host.look() == {}


@pytest.mark.parametrize(
    "code", [f"if not host.get_fact(Directory, '$/etc'): {PUT}", f"{ASK} or write('$/rule', 'new')"]
)
def test_a_file_that_an_edit_makes_conditional_stays(host, code):
    host.converge(PUT)
    host.converge(code)
    assert host.look() == {"rule": ["rule"]}


@pytest.mark.parametrize(
    "code",
    [
        "config = write('$/conf', '1')\nserver.shell(['true'] * config.changed)\nITEM",
        "if not host.get_fact(File, '$/conf'):\n    write('$/conf', 'once')\nITEM",
        "if host.get_fact(Kernel):\n    write('$/conf', '1').changed\n    ITEM",
        "def role():\n    if write('$/conf', '1').changed: pass\n    ITEM\nif 'trial' in host.groups: role()",
    ],
)
def test_an_answer_on_which_a_key_does_not_depend_keeps_nothing(host, code):
    host.converge(code.replace("ITEM", KEY_LINE.format(FIRST)))
    host.converge(code.replace("ITEM", "pass"))
    assert list(host.look()) == ["conf"] and host.open_access == []


def test_a_doubt_is_judged_again_in_each_converge(host):
    asking = "if not host.get_fact(File, '$/flag'): {}"
    host.converge(asking.format(PUT))
    (host.folder / "flag").touch()
    assert len(host.converge(asking.format("pass"))) == 1
    (host.folder / "flag").unlink()
    host.converge(asking.format("pass"))
    assert host.look() == {}


SUDO_FILE = f"write('$/etc/sudoers.d/ada', {RULE!r})"
ONCE = f"host.get_fact(File, '$/authorized_keys') or {KEY_LINE.format(FIRST)}"
# The role before, a command on the host before and after its converge, the role afterwards, and the reason.
OPEN_ACCESS = {
    "conditional key": (ONCE, "", "", ONCE, "may follow from a fact"),
    "earlier key": (KEY_LINE.format(FIRST), f"echo {FIRST} >authorized_keys", "", "", "was there before"),
    "edited key": (KEY_LINE.format(FIRST), "", "sed -i 's/^/no-pty /' authorized_keys", "", "was changed"),
    "edited file": (SUDO_FILE, "", "echo '# checked' >>etc/sudoers.d/ada", "", "was changed"),
    "block": (
        f"files.block(path='$/etc/sudoers', content={RULE!r})",
        "touch etc/sudoers",
        "",
        "",
        "no converge undoes",
    ),
}


@pytest.mark.parametrize("case", OPEN_ACCESS)
def test_withdrawn_access_that_still_works_is_reported_each_time_until_its_command_has_ended_it(host, case):
    old, before, after, new, reason = OPEN_ACCESS[case]
    query(f"cd {host.folder}; {before}")
    host.converge(old)
    query(f"cd {host.folder}; {after}")
    query(f"cd {host.folder}; echo {SECOND} >>authorized_keys")
    planned = list(host.plan(new)[0].list_open_access())
    for _ in range(2):
        host.converge(new)
        assert host.open_access == planned
    [(_, why, command)] = host.open_access
    assert reason in why
    subprocess.run(command, check=True)
    host.converge(new)
    assert host.open_access == []
    assert [line for lines in host.look().values() for line in lines if line[0] != "#"] == [SECOND]


def test_a_key_goes_from_a_folder_of_data_too(host, monkeypatch):
    monkeypatch.setattr(items, "data_dirs", lambda groups: [str(host.folder)])
    host.converge(KEY_LINE.format(FIRST))
    host.converge()
    assert (host.look(), host.open_access) == ({}, [])


def test_a_key_in_the_block_of_the_operators_is_not_the_role_s(host):
    host.converge(KEY_LINE.format(FIRST))
    block = ["# BEGIN primetime: edits up to END are lost", FIRST, "# END primetime"]
    (host.folder / "authorized_keys").write_text("\n".join([FIRST, *block, ""]))
    host.converge()
    assert (host.look(), host.open_access) == ({"authorized_keys": sorted(block)}, [])


@pytest.mark.parametrize(("top", "other"), [("etc", ""), ("lib", ""), ("etc", "lib")])
def test_a_unit_stops_before_it_goes_unless_it_has_another_file(host, top, other):
    query(f"mkdir -p {host.folder}/{other}/systemd/system && touch {host.folder}/{other}/systemd/system/mail.service")
    host.converge(f"write('$/{top}/systemd/system/mail.service', 'unit')")
    host.converge()
    assert ("systemctl stop mail.service" in host.calls) != bool(other)
    assert not (host.folder / top / "systemd/system/mail.service").exists()


def test_a_unit_stops_if_all_of_its_files_go(host):
    host.converge(*(f"write('$/{top}/systemd/system/mail.service', 'unit')" for top in ("etc", "lib")))
    host.converge()
    assert "systemctl stop mail.service" in host.calls and host.look() == {}


def test_the_link_that_enables_a_unit_follows_its_file_to_another_folder(host):
    host.converge("write('$/lib/systemd/system/mail.service', 'unit')")
    link = host.folder / "etc/systemd/system/multi-user.target.wants/mail.service"
    link.parent.mkdir(parents=True)
    link.symlink_to(host.folder / "lib/systemd/system/mail.service")
    host.converge("write('$/etc/systemd/system/mail.service', 'unit')")
    assert link.readlink() == host.folder / "etc/systemd/system/mail.service"


@pytest.mark.parametrize("earlier", [[], ["write('$/rule', 'earlier')"]])
@pytest.mark.parametrize("is_edited", [False, True])
def test_a_private_file_of_a_killed_converge_goes_unless_it_was_edited(host, earlier, is_edited):
    host.converge(*earlier)
    host.plan("write('$/rule', 'secret', mode='600')")[0].record_beginning()
    run(host.state)
    if is_edited:
        (host.folder / "rule").write_text("edited")
    assert ["was changed on the host" in reason for reason in host.converge()] == [True] * is_edited
    assert (host.folder / "rule").exists() == is_edited


def pretending(module, name, command):
    """A line after which one of pyinfra's operations only runs this command."""
    return f"{name} = operation()(wraps({module}.{name}._inner)(lambda *_, **__: (yield {command!r})))"


WRAPS = "from functools import wraps"


@pytest.mark.parametrize("template", ["work@.service", "other@.service"])
def test_a_withdrawn_instance_stops_if_its_template_is_the_role_s_and_is_else_named(host, monkeypatch, template):
    role = [WRAPS, pretending("systemd", "service", "true"), f"write('$/etc/systemd/system/{template}', 'unit')"]

    def systemctl(*words):
        host.calls.append(" ".join(words))
        return "" if f"systemctl stop {words[-1]}" in host.calls else "active"

    monkeypatch.setattr(units, "run", systemctl)
    host.converge(*role, *(f"service(service='work@{number}', enabled=True)" for number in (1, 2)))
    stays = host.converge(*role, "service(service='work@1.service', restarted=True)")
    stopped = [call for call in host.calls if call.startswith(("systemctl stop", "systemctl disable"))]
    if template == "work@.service":
        assert (stays, stopped) == ([], ["systemctl disable work@2.service", "systemctl stop work@2.service"])
    else:
        assert (stays, stopped) == (["its role no longer declares it, but its template is not the role's"], [])


@pytest.mark.parametrize("was_member", [False, True])
def test_a_withdrawn_group_is_left_or_else_reported_with_its_command(host, monkeypatch, was_member):
    members = host.folder / "members"
    members.write_text("ada\n" * was_member)
    gpasswd = host.folder / "bin/gpasswd"
    gpasswd.write_text(f'#!/bin/sh\ntest "$*" = "--delete ada sudo" && : >{members}\n')
    gpasswd.chmod(0o755)
    monkeypatch.setenv("PATH", str(gpasswd.parent), prepend=":")
    monkeypatch.setattr(
        item_states, "_find_group", lambda name: SimpleNamespace(gr_name=name, gr_mem=members.read_text().split())
    )
    host.converge(WRAPS, pretending("server", "user", "echo ada >$/members"), "user(user='ada', groups=['sudo'])")
    assert host.converge(WRAPS, pretending("server", "user", "true"), "user(user='ada')") == []
    assert members.read_text() == "ada\n" * was_member
    assert [command for _, _, command in host.open_access] == [["gpasswd", "--delete", "ada", "sudo"]] * was_member


def test_the_removal_of_a_role_spares_what_another_one_spells_differently(host):
    (host.folder / "bin/tools").mkdir()
    host.record = Record({"former": Resources(paths=(f"{host.folder}/bin/tools", f"{host.folder}/bin/old"))})
    withdrawals, _ = host.plan("write('$/usr/bin/tools/new', 'x')")
    unused = withdrawals.before.roles["former"].without(withdrawals.declarations.everything)
    assert unused.paths == (f"{host.folder}/bin/old",)


def test_the_record_of_the_first_release_opens_and_its_doubt_is_judged_again(host):
    """The record is from after a converge that has named the second key, and left it there."""
    host.items.write_text(RECORDED.read_text().replace("$/", f"{host.folder}/").replace("OWNER", owner()))
    query(
        f"cd {host.folder}; umask 022; echo x >bin/tool; echo x >old; printf '{FIRST}\\n{SECOND}\\n' >authorized_keys"
    )
    [reason] = host.converge("write('$/usr/bin/tool', 'x').changed", KEY_LINE.format(FIRST))
    assert "may follow from a fact" in reason  # that release has not recorded on which answers a file depends
    assert host.look() == {"usr/bin/tool": ["x"], "old": ["x"], "authorized_keys": [FIRST]}
    host.converge()
    assert [name for name, lines in host.look().items() if lines] == []


def owner():
    return f"{os.getuid()}:{os.getgid()}"


@pytest.mark.parametrize("seed", [seeds.seed, *os.environ.get("IDIOM_SEEDS", "2 7 16").split()])
def test_after_any_edits_the_host_equals_a_new_one(host, seed, tmp_path, monkeypatch):
    generator = random.Random(seed)
    for _ in range(3):
        lines = idioms.draw(generator, idioms.IN_A_FOLDER, "$")
        print("version:", *lines, sep="\n  ")
        print("stays:", host.converge(*lines))
    edited = host.look()
    host.converge(*lines)
    assert host.changes == [] and host.open_access == [] and host.look() == edited
    new = Host(host.project, tmp_path / "new", monkeypatch)
    new.converge(*lines)
    assert edited == new.look()
