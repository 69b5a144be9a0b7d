"""Checks of Nagios, beyond running and listening. They connect from the control machine, like a browser."""

import base64
import json
import ssl
import urllib.error
import urllib.request
from typing import Any

from primetime.converge.passwords import hashed
from primetime.core import http_client
from primetime.core.waiting import scale_by_load, wait_while
from primetime.rolespec.endpoints import Endpoint
from primetime.verify import LiveNode, server_owner
from primetime.verify.host import Host
from primetime.verify.readiness import awaited
from roles.nagios.settings import Nagios

GROUP = "nagios"
WEB = "/etc/primetime/nagios-web"
PEM = f"{WEB}/certificate.pem"
CGI_PATH = "/cgi-bin/nagios4"
PROTECTED_PATHS = (
    "/",
    f"{CGI_PATH}/status.cgi?host=all",
    f"{CGI_PATH}/statusjson.cgi",
    "/nagios4/stylesheets/common.css",
)
# the first schedules a check, the second is a PHP script
FORBIDDEN_PATHS = (f"{CGI_PATH}/cmd.cgi?cmd_typ=7", "/main.php")
USER = "viewer"


def _response(host: Host, node: LiveNode, path: str, password: str | None = None) -> tuple[int, bytes]:
    """The status and body of a request over TLS that trusts only the certificate on the host."""
    trusted = ssl.create_default_context(cadata=host.check_output("openssl x509 -in %s", PEM))
    trusted.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    request = urllib.request.Request(f"https://{node.address}:{node.settings(Nagios).port}{path}")
    if password is not None:
        request.add_header("Authorization", "Basic " + base64.b64encode(f"{USER}:{password}".encode()).decode())
    try:
        with http_client.urlopen(request, timeout=scale_by_load(20), context=trusted) as answer:
            return int(answer.status), answer.read()
    except urllib.error.HTTPError as refused:
        return refused.code, b""


def _password(node: LiveNode) -> str:
    return str(node.secret("nagios_viewer").text)


def _query(host: Host, node: LiveNode, query: str) -> Any:
    """The `data` of a response about the present state."""
    path = f"{CGI_PATH}/statusjson.cgi?query={query}&details=true&formatoptions=enumerate"
    return json.loads(_response(host, node, path, _password(node))[1])["data"]


def _services(host: Host, node: LiveNode) -> dict[tuple[str, str], str]:
    """(node, check) → ok, warning, critical, unknown or pending."""
    services = _query(host, node, "servicelist")["servicelist"]
    return {(name, service): each["status"] for name, of_host in services.items() for service, each in of_host.items()}


def test_the_configuration_is_valid(host: Host) -> None:
    done = host.run("cd / && runuser -u nagios -- nagios4 -v /etc/primetime/nagios/nagios.cfg")
    assert done.rc == 0, "; ".join(line for line in done.stdout.splitlines() if line.startswith("Error"))


@awaited
def test_lists_every_host(host: Host, node: LiveNode) -> None:
    listed = _query(host, node, "hostlist")["hostlist"]
    assert [peer.name for peer in node.peers("base") if peer.name not in listed] == []


@awaited
def test_service_checks_match_the_declaration(host: Host, node: LiveNode) -> None:
    wanted = {(check["node"], check["service"]) for check in node.data["checks"]}
    missing = sorted(f"{name} {service}" for name, service in wanted - set(_services(host, node)))
    assert not missing, f"missing checks: {', '.join(missing)}"


def test_listening_services_are_reported_as_ok(host: Host, node: LiveNode, network: Any) -> None:
    """Leaves out services that do not listen, or are blocked: those fail other checks."""
    hosts, settings = {peer.name: peer for peer in node.peers("base")}, node.settings(Nagios)
    listening = {
        (check["node"], check["service"])
        for check in node.data["checks"]
        if check["node"] in network.listening and network.listens(hosts[check["node"]], Endpoint("", check["port"]))
    }

    def wrong() -> list[str]:
        shown = _services(host, node)
        return [
            f"{name} {service}: {shown.get((name, service))}"
            for name, service in sorted(listening)
            if shown.get((name, service)) != "ok"
        ]

    problems = wait_while(wrong, settings.interval_s + settings.timeout_s)
    assert not problems, "; ".join(problems)


def test_refuses_access_without_the_password(host: Host, node: LiveNode) -> None:
    assert {path: _response(host, node, path)[0] for path in PROTECTED_PATHS} == dict.fromkeys(PROTECTED_PATHS, 401)
    for wrong in ("", "nagiosadmin", _password(node)[:-1]):
        assert _response(host, node, PROTECTED_PATHS[1], wrong)[0] == 401  # each attempt is delayed by a second


def test_shows_all_hosts_after_login(host: Host, node: LiveNode) -> None:
    status, page = _response(host, node, "/", _password(node))
    checked = sorted({check["node"] for check in node.data["checks"]})
    missing = [name for name in checked if f"host={name}'".encode() not in page]
    assert (status, missing) == (200, [])


def test_the_web_page_is_read_only(host: Host, node: LiveNode) -> None:
    assert {path: _response(host, node, path, _password(node))[0] for path in FORBIDDEN_PATHS} == dict.fromkeys(
        FORBIDDEN_PATHS, 403
    )


def test_the_certificate_is_valid_for_another_week(host: Host) -> None:
    assert host.run("openssl x509 -in %s -noout -checkend 604800", PEM).rc == 0


def test_the_certificate_key_is_readable_by_the_web_server_only(host: Host) -> None:
    file = host.file(PEM)
    assert (file.mode, file.user) == (0o400, "nagios-web")


def test_stores_passwords_as_hashes_only(host: Host, node: LiveNode) -> None:
    file = host.file(f"{WEB}/users")
    assert (file.mode, file.user, file.group) == (0o640, "root", "nagios-web")
    wanted = f"{USER}:{hashed(_password(node), USER, node.secret('nagios_salt').text)}"
    accounts = [line for line in file.content_string.splitlines() if line and not line.startswith("#")]
    assert wanted in accounts
    assert [line.partition(":")[0] for line in accounts if not line.partition(":")[2].startswith(("$", "{SHA}"))] == []


def test_nagios_and_its_web_server_run_as_their_own_users(host: Host) -> None:
    users = {}
    for service in ("primetime-nagios", "primetime-nagios-web"):
        pid = host.check_output("systemctl show -P MainPID %s", service)
        users[service] = set(host.check_output("ps -o user:32= -p %s --ppid %s", pid, pid).split())
    assert users == {"primetime-nagios": {"nagios"}, "primetime-nagios-web": {"nagios-web"}}


def test_the_web_server_s_configuration_is_valid(host: Host) -> None:
    assert host.run("cd / && runuser -u nagios-web -- lighttpd -tt -f %s/lighttpd.conf", WEB).rc == 0


def test_the_distribution_s_services_are_disabled(host: Host, node: LiveNode) -> None:
    server_owner.require_stopped(host, node, "nagios4", "lighttpd", is_masked=True)
