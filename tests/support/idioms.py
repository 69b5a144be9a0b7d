"""Ways in which pyinfra's users name paths, edit lines, restart services, and use facts and links.

Each idiom draws the lines of one version of a role, in which `$` stands for the root of the host. Whichever version a
host has had before, a converge must leave it as it leaves a new host.
"""

HEAD = """\
import os
from io import StringIO
from pathlib import Path

from pyinfra import host
from pyinfra.api import operation
from pyinfra.facts.files import Directory, File, FindInFile
from pyinfra.facts.server import Kernel
from pyinfra.operations import crontab, files, server, systemd
from pyinfra.operations.util import any_changed

def write(dest, text, mode="644"):
    return files.put(name=f"Write {dest}", src=StringIO(text + "\\n"), dest=dest, mode=mode)

@operation()
def write_banner(where):
    yield from files.put._inner(src=StringIO("banner\\n"), dest=where, mode="644")
"""
SOURCES = {"kiosk-tool": "#!/bin/sh\n", "pages/index": "index\n", "pages/more/help": "help\n"}  # in the role's folder
KEYS = [f"ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI{letter * 43}" for letter in "ABC"]
# It reads all files of a folder, and refuses a name that two of them define, as nginx does.
KIOSK = "#!/bin/sh\ncat /etc/kiosk/enabled/* 2>/dev/null | sort >/run/kiosk.new\n"
KIOSK += "! grep -x broken /run/kiosk.new && ! uniq -d /run/kiosk.new | grep . && mv /run/kiosk.new /run/kiosk.loaded"
KIOSK_UNIT = "[Service]\nExecStartPre=/usr/local/bin/kiosk\nExecStart=/bin/sleep infinity\n"
KIOSK_UNIT += "ExecReload=/usr/local/bin/kiosk\n[Install]\nWantedBy=multi-user.target"
RELOAD = "systemd.service('kiosk', reloaded=True, _if=any_changed(*changes))"


def some(generator, choices):
    return [choice for choice in choices if generator.random() < 0.6]


def program(generator):
    """/bin is a link to /usr/bin, and `files.put` also takes a folder."""
    folder = generator.choice(["$/bin", "$/usr/bin", "$/usr//bin", "$/usr/local/bin"])
    spellings = [
        "'{}/kiosk-tool'",
        "'{}'",
        "'{}/'",
        "os.path.join('{}', 'kiosk-tool')",
        "str(Path('{}', 'kiosk-tool'))",
    ]
    dest = generator.choice(spellings).format(folder).replace("'$/bin'", "'$/bin/'")  # pyinfra takes no link for it
    return some(generator, [f"files.put(src='kiosk-tool', dest={dest}, mode='755')"])


def current_version(generator):
    """A link to one of several versions, through which a role may write, or a plain folder in its place."""
    version = generator.randint(1, 2)
    lines = [f"write('$/opt/kiosk/{number}/code', 'version {number}')" for number in range(1, version + 1)]
    link = (
        f"files.link(path='$/opt/kiosk/current', target={generator.choice([f'$/opt/kiosk/{version}', str(version)])!r})"
    )
    lines += generator.choice([[link], [link], ["write('$/opt/kiosk/current/code', 'in a folder')"], []])
    folder = generator.choice(["current", version])
    return lines + some(generator, [f"write('$/opt/kiosk/{folder}/settings', 'colour')"])


def settings(generator):
    """Lines of which one begins or ends like another, with the options of `files.line`, or a whole file."""
    limit = generator.choice(["limit = 1", "limit = 10", "limit = 100", "  limit = 1", "rate_limit = 1"])
    texts = some(generator, [limit, "debug"])
    if generator.random() < 0.2:
        return [f"write('$/etc/kiosk.conf', {chr(10).join(texts)!r})"]
    ways = ["line={!r}", "line='^' + {!r} + chr(36)", "line={!r}, escape_regex_characters=True, extended_regex=True"]
    return [f"files.line(path='$/etc/kiosk.conf', {generator.choice(ways).format(text)})" for text in texts]


def profile(generator):
    """A file that is touched first, and then gets lines."""
    lines = some(generator, ["export EDITOR=vi", "export PATH=/opt/kiosk/bin", "umask 027"])
    return ["files.file(path='$/etc/kiosk.env')", *(f"files.line('$/etc/kiosk.env', {line!r})" for line in lines)]


def guarded_by_facts(generator):
    """An installation that runs only once, beside files that do not depend on its fact."""
    once = "write('$/opt/kiosk/seed', 'once')"
    ways = [
        [f"if not host.get_fact(File, path='$/opt/kiosk/seed'): {once}"],
        ["def seed():", "    if host.get_fact(File, '$/opt/kiosk/seed'): return", f"    {once}", "seed()"],
        ["has_seed = host.get_fact(File, '$/opt/kiosk/seed') is not None", f"has_seed or {once}"],
        [once],
        [],
    ]
    others = ["write('$/opt/kiosk/notes', 'always')", "if host.get_fact(Kernel): write('$/opt/kiosk/linux', 'yes')"]
    return generator.choice(ways) + some(generator, others)


def copied_folder(generator):
    """A folder that is synchronised, or some of its files, or a role's own operation that writes one."""
    ways = [
        ["files.sync(src='pages', dest='$/opt/pages', mode='644')"],
        ["files.sync(src='pages', dest='$/opt/pages/', mode='644', exclude_dir=['more'])"],
        ["write('$/opt/pages/index', 'index')"],
        [],
    ]
    banners = ["write('$/etc/kiosk.banner', 'banner')", "write_banner('$/etc/kiosk.banner')"]
    return [*generator.choice(ways), generator.choice(banners)]


def sudo_rules(generator):
    rules = some(generator, ["daemon ALL=(ALL) /bin/true", "backup ALL=(ALL) /bin/true"])
    name = generator.choice(["kiosk", "10-kiosk"])
    if generator.random() < 0.5:
        return [f"files.line(path='$/etc/sudoers.d/{name}', line={rule!r})" for rule in rules]
    return [f"write('$/etc/sudoers.d/{name}', {chr(10).join(rules)!r})"]


def sites(generator):
    """Files of a service that are written in place or enabled by links. `changes` gets their operations."""
    lines = ["changes = []"]
    for site in some(generator, ["news", "votes"]):
        name = generator.choice([site, f"{site}.conf", f"10-{site}.conf"])
        if generator.random() < 0.5:
            lines.append(f"changes.append(write('$/etc/kiosk/enabled/{name}', 'site {site}'))")
            continue
        lines.append(f"changes.append(write('$/etc/kiosk/available/{name}', 'site {site}'))")
        lines.append(f"changes.append(files.link('$/etc/kiosk/enabled/{name}', target='../available/{name}'))")
    return lines


def service(folder):
    return [
        f"write('/usr/local/bin/kiosk', {KIOSK!r}, '755')",
        f"unit = write('{folder}/systemd/system/kiosk.service', {KIOSK_UNIT!r})",
        "systemd.service('kiosk', daemon_reload=unit.changed, restarted=unit.changed)",
    ]


def service_of_sites(generator):
    """The unit in one of systemd's folders, and a handler for the `changes` of `sites`."""
    folder = generator.choice(["/etc", "/lib", "/usr/lib"])
    handlers = [
        RELOAD,
        "server.service('kiosk', reloaded=True, _if=lambda: any(each.did_change() for each in changes))",
        "systemd.service('kiosk.service', restarted=True, daemon_reload=True, _if=any_changed(*changes))",
        "server.shell(['kiosk', 'systemctl reload kiosk'], _if=any_changed(*changes))",
    ]
    return [*service(folder), *sites(generator), generator.choice(handlers)]


def logins(generator):
    """Keys with changing comments, by each operation that can write them."""
    keys = [key + generator.choice([" bo", " bo@laptop", ""]) for key in some(generator, KEYS)]
    file = "/home/bo/.ssh/authorized_keys"
    home = generator.choice(["", ", home='/home/bo'", ", home='/home/bo/'"])
    ways = [
        [f"server.user('bo', password='*', public_keys={keys}{home})"],
        [f"server.user_authorized_keys('bo', public_keys={keys})"],
        [f"files.line({file!r}, {key!r})" for key in keys],
        [f"write({file!r}, {chr(10).join(keys)!r}, '600')"],
    ]
    account = ["server.user('bo', password='*')", "files.directory('/home/bo/.ssh', user='bo', group='bo', mode=700)"]
    return account + generator.choice(ways)


def scheduled_job(generator):
    """A job in a crontab, in /etc/cron.d, or with a timer."""
    timer = "[Timer]\nOnCalendar=2099-01-01\n[Install]\nWantedBy=timers.target"
    ways = [
        ["crontab.crontab(command='/bin/echo kiosk', cron_name='kiosk', hour=3, minute=0)"],
        ["write('/etc/cron.d/kiosk', '0 3 * * * root /bin/echo kiosk')"],
        [
            "files.file('/etc/cron.d/kiosk', present=False)",
            "write('/etc/systemd/system/kiosk-job.service', '[Service]\\nExecStart=/bin/true')",
            f"timer = write('/etc/systemd/system/kiosk-job.timer', {timer!r})",
            "systemd.service('kiosk-job.timer', enabled=True, daemon_reload=timer.changed)",
        ],
    ]
    return generator.choice(ways)


OF_FILES = (program, current_version, settings, profile, guarded_by_facts, copied_folder, sudo_rules)
IN_A_FOLDER = (*OF_FILES, sites)
ON_A_HOST = (*OF_FILES, service_of_sites, logins, scheduled_job)


def draw(generator, idioms, root=""):
    """The lines of a role, after HEAD."""
    return [line.replace("$/", f"{root}/") for idiom in idioms for line in idiom(generator)]
