"""Checks of Jenkins, beyond running and listening. They connect from the control machine, like a browser."""

import base64
import json
import re
import urllib.error
import urllib.request
from collections.abc import Iterable
from typing import Any

from primetime.certificates.trust import Trust
from primetime.converge.passwords import hashed
from primetime.core import http_client
from primetime.core.paths import page
from primetime.core.waiting import scale_by_load
from primetime.verify import LiveNode, server_owner
from primetime.verify.host import Host
from roles.jenkins.accounts import MATRIX
from roles.jenkins.jobs import declared_jobs
from roles.jenkins.plugins import checksum_command, inactive, locked, parse_checksums
from roles.jenkins.settings import HOME, Jenkins

GROUP = "jenkins"
PEM = "/etc/primetime/jenkins-proxy/certificate.pem"
CONFIGURATION = "/etc/primetime/jenkins/jenkins.yaml"
RESTART = "run systemctl restart primetime-jenkins on the host, which applies the configuration again"
PROTECTED_PATHS = ("/", "/api/json", "/manage", "/computer/")  # need an account


def _open(host: Host, node: LiveNode, path: str, user: str = "", password: str = "") -> Any:
    """The response to a request over TLS that trusts only the certificate on the host."""
    trusted = Trust(host.check_output("openssl x509 -in %s", PEM), pinned=True).context()
    trusted.check_hostname = not node.settings(Jenkins).certificate  # a certificate of your own has the public name
    request = urllib.request.Request(f"https://{node.address}:{node.settings(Jenkins).port}{path}")
    if user:
        request.add_header("Authorization", "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode())
    return http_client.urlopen(request, scale_by_load(20), trusted, redirects=False)


def _status(host: Host, node: LiveNode, path: str, user: str = "", password: str = "") -> int:
    try:
        with _open(host, node, path, user, password) as answer:
            return int(answer.status)
    except urllib.error.HTTPError as refused:
        return refused.code


def _password(node: LiveNode, user: str) -> str:
    return str(node.secret(f"jenkins_{user}").text)


def _api(host: Host, node: LiveNode, path: str, key: str, fields: str) -> Any:
    with _open(host, node, f"{path}/api/json?tree={key}%5B{fields}%5D", "admin", _password(node, "admin")) as response:
        return json.load(response)


def _configured(host: Host, names: Iterable[str], pattern: str) -> list[str]:
    """The names that the configuration has. A project's copy of its template may define other jobs and agents."""
    found = re.findall(pattern, host.file(CONFIGURATION).content_string)
    return [name for name in names if name in found]


def test_answers_over_tls_with_its_certificate(host: Host, node: LiveNode) -> None:
    assert _status(host, node, "/login") == 200


def test_the_certificate_is_valid_for_another_week(host: Host) -> None:
    assert host.run("openssl x509 -in %s -noout -checkend 604800", PEM).rc == 0


def test_refuses_access_without_an_account(host: Host, node: LiveNode) -> None:
    assert {path: _status(host, node, path) for path in PROTECTED_PATHS} == dict.fromkeys(PROTECTED_PATHS, 403)


def test_each_account_logs_in_with_its_own_password_only(host: Host, node: LiveNode) -> None:
    let_in = {user: _status(host, node, "/api/json", user, _password(node, user)) for user in MATRIX}
    assert let_in == dict.fromkeys(MATRIX, 200)
    assert _status(host, node, "/api/json", "admin", _password(node, "viewer")) in (401, 403)


def test_only_the_administrator_can_change_settings(host: Host, node: LiveNode) -> None:
    for user in MATRIX:
        status = _status(host, node, "/manage", user, _password(node, user))
        if status in (301, 302):  # Jenkins adds the slash before it looks at permissions
            status = _status(host, node, "/manage/", user, _password(node, user))
        assert status == 200 if user == "admin" else status in (401, 403), f"{user} gets status {status}"


def test_stores_passwords_as_hashes_only(host: Host, node: LiveNode) -> None:
    file = host.file(CONFIGURATION)
    assert (file.mode, file.user, file.group) == (0o640, "root", "jenkins")
    text, salt = file.content_string, node.secret("jenkins_salt").text
    wrong = [
        user
        for user in MATRIX
        if _password(node, user) in text or f"#jbcrypt:{hashed(_password(node, user), user, salt)}" not in text
    ]
    assert wrong == []


def test_the_certificate_key_is_readable_by_the_proxy_only(host: Host) -> None:
    file = host.file(PEM)
    assert (file.mode, file.user) == (0o400, "jenkins-proxy")


def test_the_home_folder_is_private(host: Host) -> None:
    home = host.file(HOME)
    assert (home.mode, home.user, home.group) == (0o750, "jenkins", "jenkins")


def test_jenkins_and_its_proxy_run_as_their_own_users(host: Host) -> None:
    found = {}
    for user in ("jenkins", "jenkins-proxy"):
        pid = host.check_output("systemctl show -P MainPID primetime-%s", user)
        found[user] = set(host.check_output("ps -o user:32= -p %s --ppid %s", pid, pid).split())
    assert found == {"jenkins": {"jenkins"}, "jenkins-proxy": {"jenkins-proxy"}}


def test_heap_has_the_declared_size(host: Host, node: LiveNode) -> None:
    pid = host.check_output("systemctl show -P MainPID primetime-jenkins")
    words = host.check_output("tr '\\0' '\\n' < /proc/%s/cmdline", pid).splitlines()
    assert f"-Xmx{node.heap_mb('jenkins')}m" in words


def test_plugins_match_the_lock_file(host: Host, node: LiveNode) -> None:
    found = parse_checksums(host.check_output(f"{checksum_command(HOME)} || true"))
    wanted = {plugin.file: plugin.sha256 for plugin in locked(node.settings(Jenkins).plugins)}
    assert {file for file, sha256 in wanted.items() if found.get(file) != sha256} == set()
    with _open(host, node, "/login") as response:
        is_jenkins = "X-Jenkins" in response.headers  # `jenkins_war` may be another server
    if is_jenkins:
        loaded = _api(host, node, "/pluginManager", "plugins", "shortName,active")
        names = inactive(locked(node.settings(Jenkins).plugins), loaded)
        assert not names, f"Jenkins has not loaded {', '.join(names)}"


def test_has_the_declared_jobs(host: Host, node: LiveNode) -> str:
    found = {job["name"] for job in _api(host, node, "", "jobs", "name")["jobs"]}
    wanted = _configured(host, declared_jobs(node.settings(Jenkins)), r"Job\(.(\w+)")
    missing = [name for name in wanted if name not in found]
    assert not missing, f"no job {', '.join(missing)}: {RESTART}"
    return "" if found else "Jenkins has no job: set jenkins_jobs_from to the address of your repository"


def test_knows_the_declared_agents(host: Host, node: LiveNode) -> str:
    """An agent is no host of the topology, so one that is not connected gives only a note."""
    settings, listed = node.settings(Jenkins), _api(host, node, "/computer", "computer", "displayName,offline")
    is_offline = {agent["displayName"]: agent["offline"] for agent in listed["computer"]}
    wanted = _configured(host, settings.agents + settings.deploy_agents, r"name: (\S+)")
    missing = [name for name in wanted if name not in is_offline]
    assert not missing, f"no agent {', '.join(missing)}: {RESTART}"
    offline = ", ".join(name for name in wanted if is_offline[name])
    return offline and f"builds cannot run on these offline agents: {offline} ({page('test/jenkins.md')}#agents)"


def test_the_home_folder_is_backed_up_every_night(host: Host) -> None:
    timer = "primetime-jenkins-backup.timer"
    assert (host.service(timer).is_enabled, host.service(timer).is_running) == (True, True)
    assert host.check_output("systemctl show -P Result primetime-jenkins-backup.service") == "success"


def test_the_backup_service_has_a_low_exposure_level(host: Host) -> None:
    analysis = host.run("systemd-analyze security --no-pager --threshold=40 primetime-jenkins-backup.service")
    assert analysis.rc == 0, analysis.stdout.strip().splitlines()[-1]


def test_backups_are_private(host: Host, node: LiveNode) -> None:
    folder = host.file(node.settings(Jenkins).backup_path)
    assert (folder.mode, folder.user) == (0o700, "jenkins")


def test_the_proxy_s_configuration_is_valid(host: Host) -> None:
    as_the_unit_does = "setpriv --reuid jenkins-proxy --regid jenkins-proxy --clear-groups --inh-caps +net_bind_service"
    command = f"{as_the_unit_does} --ambient-caps +net_bind_service nginx -t -e stderr -c"
    assert host.run(f"{command} /etc/primetime/jenkins-proxy/nginx.conf").rc == 0


def test_the_distribution_s_services_are_disabled(host: Host, node: LiveNode) -> None:
    server_owner.require_stopped(host, node, "nginx", "jenkins", is_masked=True)
