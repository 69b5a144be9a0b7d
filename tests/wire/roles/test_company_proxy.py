"""A real Alertmanager and the hosts' clients behind Tinyproxy, all on loopback."""

import json
import os
import ssl
import subprocess
import sys
from contextlib import ExitStack, suppress
from functools import partial
from http.server import HTTPServer, SimpleHTTPRequestHandler
from threading import Thread
from urllib.parse import urlsplit

import pytest

from bench.ports import free_port
from primetime.core import http_client
from primetime.core.paths import REPO
from primetime.core.proxy import VARIABLE, Proxy
from primetime.drivers.aws.connection import AwsConnection
from primetime.drivers.aws.errors import AwsError
from primetime.drivers.aws.s3 import StorageDriver
from primetime.maintenance.health import FETCH
from primetime.maintenance.notifications import Alertmanager, Routes
from primetime.topology.secrets.value import Value
from roles.monitoring import routing
from roles.monitoring.settings import Monitoring
from tests.support.aws.bucket_server import HOME, NAME, bucket_server
from tests.support.first_show.steps import given_secrets
from tests.support.monitoring import channels as stand_in
from tests.support.servers.company_proxy import DOMAIN, PASSWORD, USER, company_proxy
from tests.support.waiting import wait_for

MASK_URLS = REPO / "primetime/agents/standalone/monitoring/mask-urls"


@pytest.mark.release
@pytest.mark.needs("prometheus-alertmanager")
@pytest.mark.parametrize("password", [PASSWORD, "an old p@ssword: #1/ü"])
def test_a_trial_reaches_outside_channels_only_with_the_proxy_s_password(tmp_path, password):
    with ExitStack() as stack:
        channels = stack.enter_context(stand_in.channels(ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)))
        proxy, port = stack.enter_context(company_proxy(tmp_path, channels.http_port)), free_port()
        outside = f"https://api.{DOMAIN}"
        secrets = given_secrets(outside) | {
            "monitoring_heartbeat_url": f"http://ping.{DOMAIN}{stand_in.HEARTBEAT_PATH}"
        }
        notify = {"page": ["pagerduty", "slack"], "heartbeat": True, "pagerduty": {"url": f"{outside}/v2/enqueue"}}
        settings = Monitoring(notify=notify, webhook=f"http://127.0.0.1:{channels.http_port}/hook", group_wait_s=1)
        way_out = Proxy(f"http://{USER}@127.0.0.1:{proxy.port}", password)
        config = routing.configuration(settings, lambda name: Value(name, secrets[name]), way_out)
        (tmp_path / "alertmanager.yml").write_text(config.text)
        command = [MASK_URLS, "prometheus-alertmanager", "--config.file=alertmanager.yml", "--storage.path=alerts"]
        command += [f"--web.listen-address=127.0.0.1:{port}", "--cluster.listen-address="]
        log = stack.enter_context((tmp_path / "log").open("w"))
        trusting = os.environ | {"SSL_CERT_FILE": str(proxy.authority)}
        stack.callback(stack.enter_context(subprocess.Popen(command, cwd=tmp_path, env=trusting, stderr=log)).kill)

        def read_status():
            with suppress(OSError), http_client.urlopen(f"http://127.0.0.1:{port}/api/v2/status", 60) as answer:
                return answer.read().decode()

        status = wait_for(read_status, "Alertmanager answers")
        routes = Routes(page=("pagerduty", "slack"), has_webhook=True, has_heartbeat=True, group_wait_s=1)
        trials = Alertmanager("tv", ("127.0.0.1", port), routes, str).trial("a test")
    reached = {"webhook", "pagerduty", "slack", "heartbeat"} if password == PASSWORD else {"webhook"}
    assert {each.channel for each in trials if not each.problem} == set(channels.got) == reached
    assert set(proxy.passed) == ({f"api.{DOMAIN}", f"ping.{DOMAIN}"} if password == PASSWORD else set())
    assert urlsplit(way_out.url_for(outside)).password not in status + (tmp_path / "log").read_text()
    if password != PASSWORD:
        wait_for(lambda: "heartbeat" in (tmp_path / "log").read_text(), "the failure is logged")
    assert stand_in.HEARTBEAT_PATH not in (tmp_path / "log").read_text()


def test_a_service_reaches_s3_through_the_proxy_and_needs_no_restart_for_a_new_password(tmp_path, monkeypatch):
    def install(password):
        file.write_text(json.dumps({"url": f"http://{USER}@127.0.0.1:{proxy.port}", "password": password}))

    def put(driver, name):
        driver.connection.request(f"/{NAME}/{name}", method="PUT", data=b"", headers={"Content-MD5": empty_md5})

    file, empty_md5 = tmp_path / "proxy.json", "1B2M2Y8AsgTpgAmY7PhCfg=="
    with bucket_server() as bucket, company_proxy(tmp_path, port := urlsplit(bucket.url).port) as proxy:
        monkeypatch.setenv(VARIABLE, str(file))
        monkeypatch.setenv("SSL_CERT_FILE", str(proxy.authority))
        monkeypatch.setattr(AwsConnection, "budget_s", 0)
        secure = StorageDriver("id", "key", host=f"s3.{DOMAIN}", region=HOME)
        install("an old p@ssword €")
        with pytest.raises(AwsError, match=f"the proxy for s3.{DOMAIN}:443 answers 40[17]") as refusal:
            put(secure, "refused")
        assert "ssword" not in str(refusal.value)
        put(StorageDriver("id", "key", False, "127.0.0.1", port, HOME), "direct")
        install(PASSWORD)
        put(secure, "secure")
        put(StorageDriver("id", "key", False, f"plain.{DOMAIN}", region=HOME), "plain")
    assert set(bucket.objects) == {"direct", "secure", "plain"}
    assert proxy.passed == [f"s3.{DOMAIN}", f"plain.{DOMAIN}"]


def test_a_health_check_on_a_server_ignores_the_proxy_of_the_login(tmp_path):
    (tmp_path / "ready").write_text("yes")
    handler = partial(SimpleHTTPRequestHandler, directory=tmp_path)
    with HTTPServer(("127.0.0.1", 0), handler) as service, company_proxy(tmp_path, service.server_port) as proxy:
        Thread(target=service.handle_request, daemon=True).start()
        command = [sys.executable, "-c", FETCH % 60, f"http://127.0.0.1:{service.server_port}/ready"]
        assert subprocess.check_output(command, env={"http_proxy": f"http://127.0.0.1:{proxy.port}"}) == b"yes\n"
