"""A web host with the certificate's key in a simulated EC2: the app's limited role, and the PROXY protocol."""

import shutil
from pathlib import Path

import botocore
import pytest

from tests.support.aws.moto_server import IMAGE, REGION
from tests.support.docs.ec2_page import write_certificate
from tests.support.simulated_ec2.instances import simulated_ec2

pytestmark = pytest.mark.release

NAME, PAGE = "test-role", "play.example.org"
TOPOLOGY = f"""\
name: {NAME}
provider: ec2
region: {REGION}
zones: [{REGION}a, {REGION}b]
network: 10.78.1.0/24
image: {IMAGE}
controllers: [10.78.0.1/32]
shows: [rehearsal]
partial: true
app: {{name: page, source: page, names: [{PAGE}], queues: {{resize: {{}}}}, watch: 1s, drain_within: 1s}}
settings: {{collector_certificate: given, app_web_proxy_protocol: true}}
groups:
  web: {{roles: [app/web, app/worker], size: m6i.large, cores: 1, memory_mb: 768, min: 1, max: 2}}
"""
USE_AWS = f"""\
import glob, os, sys
sys.path += glob.glob("/opt/primetime/worker-*")
from primetime.drivers.aws import errors, regions, sqs, ssm_parameters
regions.loader().search_paths.append("models")
assert os.environ["AWS_EC2_METADATA_SERVICE_ENDPOINT"].startswith("http://127.0.0.1:")
sqs.QueuesDriver().send(os.environ["QUEUE_RESIZE"], "a job")
try:
    ssm_parameters.ParametersDriver().get_parameter("/primetime/{NAME}/collector_certificate")
except errors.PermissionMissing:
    print("sent a job, and got no key")
"""


def test_the_app_uses_its_queue_but_cannot_read_the_key(tmp_path, monkeypatch):
    (path := tmp_path / "t.yml").write_text(TOPOLOGY)
    (source := tmp_path / "page").mkdir()
    (source / "Procfile").write_text("web: python -m http.server $PORT\nworker: python -m http.server $PORT\n")
    (source / "use_aws.py").write_text(USE_AWS)
    # The worker's bundle has only the models of the services that it calls.
    shutil.copytree(Path(botocore.__file__).with_name("data") / "ssm", source / "models" / "ssm")
    write_certificate(tmp_path, PAGE)
    with simulated_ec2(NAME, "10.78.0.0/23", lambda name: 1024) as aws:
        monkeypatch.setenv("PRIMETIME_HOME", str(tmp_path / "home"))
        cli = aws.operator(path)
        cli.run("certificate", "set", str(tmp_path / "chain.pem"), str(tmp_path / "key.pem"))
        cli.run("up", "--yes")
        aws.publish_balancers()  # for the visit after a deploy, which gets no answer here
        cli.run("app", "deploy")
        assert "sent a job, and got no key" in cli.run("app", "run", "--", "python", "use_aws.py").stdout
        assert [need.action for need in aws.authority.refused] == ["ssm:GetParameter"]
        aws.authority.refused.clear()
        [host] = aws.hosts
        for unit in ("web-blue", "worker-green", "jobs"):
            assert "169.254.169.254" in aws.shell(host, f"systemctl show -p IPAddressDeny primetime-app-{unit}")
        assert "{ dst_port 8144 } !{ src 10.78.1.0/24 }" in aws.shell(host, "cat /etc/primetime/app/web.cfg")
        assert cli.json("converge")["changes"] == []
