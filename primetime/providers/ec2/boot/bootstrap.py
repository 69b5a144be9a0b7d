"""First boot of a machine on EC2: fetches its bundle, checks the signature, converges its own roles, reports the
result.

Sent as user-data below a line `SETTINGS = {...}` (written by user_data.py). cloud-init runs it once
in a machine's life, so it needs only the standard library and the openssl of Debian's image. If anything fails, the log
is uploaded to the topology's bucket and the launch hook is abandoned.
"""

import datetime
import hashlib
import hmac
import http.client
import json
import os
import random
import subprocess
import sys
import tarfile
import time
import urllib.error
import urllib.parse
import urllib.request
from pathlib import Path
from typing import Any

SETTINGS: dict[str, Any] = {}

METADATA = "http://169.254.169.254"
PROVIDERS = "primetime.providers"  # of the bundle in SETTINGS, which is always of the same source as this file
LOG = Path("/var/log/primetime-configure.log")
HOME = Path("/opt/primetime")
CACHE = Path("/var/cache/primetime")
LAUNCHING = Path("/run/primetime-launching")
HOST_KEY = Path("/etc/ssh/ssh_host_ed25519_key.pub")
AUTHORIZED = Path("/root/.ssh/authorized_keys")
TRIES, WAIT_S, TIMEOUT_S = 6, 5.0, 60.0
THROTTLED = ("Throttl", "RequestLimitExceeded", "SlowDown")  # Auto Scaling sends the first with HTTP 400
THROTTLED_S, MAX_WAIT_S = 1800.0, 30.0  # as long as a launch hook waits by default
ROLE_TRIES = 60  # WAIT_S apart: the metadata service may take minutes to know a new role


class Failed(Exception):
    """A sentence for the log."""


def metadata(path: str) -> str:
    """Read from the instance metadata service (IMDSv2)."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    service = os.environ.get("AWS_EC2_METADATA_SERVICE_ENDPOINT", METADATA).rstrip("/")
    wanted = {"X-aws-ec2-metadata-token-ttl-seconds": "300"}
    asked = urllib.request.Request(f"{service}/latest/api/token", method="PUT", headers=wanted)
    token = opener.open(asked, timeout=5).read().decode()
    asked = urllib.request.Request(f"{service}/latest/{path}", headers={"X-aws-ec2-metadata-token": token})
    return str(opener.open(asked, timeout=5).read().decode())


def instance_id() -> str:
    for _ in range(TRIES - 1):
        try:
            return metadata("meta-data/instance-id").strip()
        except OSError:  # the service limits the rate of requests
            time.sleep(WAIT_S)
    return metadata("meta-data/instance-id").strip()


def role_key() -> dict[str, str]:
    """Temporary credentials of this machine's role."""
    answer = "nothing"
    for tried in range(ROLE_TRIES):
        if tried:
            time.sleep(WAIT_S)
        try:
            role = metadata("meta-data/iam/security-credentials/").split()[0]
            answer = metadata(f"meta-data/iam/security-credentials/{role}")
            key: dict[str, str] = json.loads(answer)
            if {"AccessKeyId", "SecretAccessKey", "Token"} <= key.keys():
                return key
            answer = f"{key.get('Code')}: {key.get('Message')}"
        except (OSError, ValueError, IndexError) as error:
            answer = str(error)
    raise Failed(f"the metadata service has no credentials for this machine's role. Its answer: {answer}")


def endpoint(service: str) -> str:
    """URL of an AWS service, as it was set in the environment of `up`."""
    return str(SETTINGS["endpoints"][service])


def call(service: str, method: str, path: str, body: bytes = b"", to: Path | None = None) -> bytes:
    """One call, signed (version 4) with this machine's role. Repeated on errors of AWS or the network."""
    tried, wait_s, until = 0, WAIT_S, time.monotonic() + THROTTLED_S
    while True:
        try:
            return _call(service, method, path, body, to)
        except urllib.error.HTTPError as error:
            answer = error.read(500).decode(errors="replace")
            if any(code in answer for code in THROTTLED) and time.monotonic() < until:
                time.sleep(random.uniform(0, wait_s))  # all members of a show start together
                wait_s = min(2 * wait_s, MAX_WAIT_S)
                continue
            # 403: AWS may not know a new role for some seconds
            may_pass = error.code >= 500 or error.code == 403 or "RequestTimeout" in answer
            if not may_pass or tried + 1 == TRIES:
                raise Failed(f"{service} {method} {path}: {error.code}: {answer}") from error
        except (OSError, http.client.HTTPException) as error:
            if "CERTIFICATE_VERIFY_FAILED" in str(error):
                raise Failed(f"the certificate of {endpoint(service)} was refused: {error}") from error
            if tried + 1 == TRIES:
                raise Failed(f"{service} at {endpoint(service)} does not answer: {error}") from error
        tried += 1
        time.sleep(WAIT_S)


def _call(service: str, method: str, path: str, body: bytes, to: Path | None) -> bytes:
    key = role_key()
    url, now = urllib.parse.urlsplit(endpoint(service)), datetime.datetime.now(datetime.UTC)
    day, region = now.strftime("%Y%m%d"), SETTINGS["region"]
    headers = {
        "host": url.netloc,
        "x-amz-content-sha256": hashlib.sha256(body).hexdigest(),
        "x-amz-date": now.strftime("%Y%m%dT%H%M%SZ"),
        "x-amz-security-token": key["Token"],
    }
    if body:
        form = "application/x-www-form-urlencoded; charset=utf-8"
        headers["content-type"] = "text/plain; charset=utf-8" if service == "s3" else form
    names = ";".join(sorted(headers))
    lines = "".join(f"{name}:{headers[name]}\n" for name in sorted(headers))
    request = "\n".join([method, path, "", lines, names, headers["x-amz-content-sha256"]])
    scope = f"{day}/{region}/{service}/aws4_request"
    text = "\n".join(["AWS4-HMAC-SHA256", headers["x-amz-date"], scope, hashlib.sha256(request.encode()).hexdigest()])
    secret = f"AWS4{key['SecretAccessKey']}".encode()
    for word in (day, region, service, "aws4_request"):
        secret = hmac.digest(secret, word.encode(), "sha256")
    signature = hmac.digest(secret, text.encode(), "sha256").hex()
    headers["authorization"] = (
        f"AWS4-HMAC-SHA256 Credential={key['AccessKeyId']}/{scope}, SignedHeaders={names}, Signature={signature}"
    )
    asked = urllib.request.Request(endpoint(service) + path, data=body or None, method=method, headers=headers)
    with urllib.request.urlopen(asked, timeout=TIMEOUT_S) as answer:
        if to is None:
            return bytes(answer.read())
        with to.open("wb") as file:
            while part := answer.read(1 << 20):
                file.write(part)
        if answer.length:  # `read` with a size takes a closed connection for the end
            raise OSError(f"the connection ended {answer.length} bytes early")
        return b""


def bucket(key: str) -> str:
    return f"/{SETTINGS['bucket']}/{key}"


def fetch(scratch: Path) -> dict[str, Any]:
    """The manifest of the bundle in SETTINGS. Failed if it is not signed with the key in SETTINGS."""
    at = f"bundles/{SETTINGS['version']}"
    manifest, signature, key = (scratch / name for name in ("manifest.json", "manifest.sig", "key.pem"))
    for path in (manifest, signature):
        call("s3", "GET", bucket(f"{at}/{path.name}"), to=path)
    key.write_text(SETTINGS["public_key"])
    command = ["openssl", "pkeyutl", "-verify", "-pubin", "-inkey", str(key)]
    command += ["-rawin", "-in", str(manifest), "-sigfile", str(signature)]
    if subprocess.run(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL).returncode != 0:
        raise Failed(
            f"bundle {SETTINGS['version']} is not signed with the key that this machine was given, so nothing was "
            "run: find out who changed the bucket, then run `up` again"
        )
    read: dict[str, Any] = json.loads(manifest.read_text())
    if read["version"] != SETTINGS["version"]:
        raise Failed(f"bundle {SETTINGS['version']} contains version {read['version']}, so nothing was run")
    return read


def unpack(manifest: dict[str, Any], scratch: Path) -> Path:
    """Fetch and unpack the files for this machine's roles. Failed if a file does not match the signed manifest."""
    home = HOME / str(SETTINGS["version"])
    for each in manifest["files"]:
        if each["groups"] and not set(each["groups"]) & set(SETTINGS["groups"]):
            continue
        fetched = scratch / each["sha256"]
        call("s3", "GET", bucket(f"files/{each['sha256']}"), to=fetched)
        with fetched.open("rb") as file:
            found = hashlib.file_digest(file, "sha256").hexdigest()
        if found != each["sha256"]:
            raise Failed(f"{each['name']} of the bundle does not match its signed checksum, so nothing was run")
        if each["cached"]:
            (CACHE / each["name"]).parent.mkdir(parents=True, exist_ok=True)
            fetched.rename(CACHE / each["name"])
        else:
            with tarfile.open(fetched) as tar:
                tar.extraction_filter = lambda member, _: member  # it is signed
                tar.extractall(home / each["name"])
            fetched.unlink()
    return home


def configure(home: Path, instance: str) -> None:
    """Converge and verify this machine's own roles. Failed if a check still fails at the deadline."""
    environment = {
        **os.environ,
        **SETTINGS["environment"],
        "PYTHONPATH": f"{home / 'tree'}:{home / 'wheels'}",
        "PYTHONDONTWRITEBYTECODE": "1",
        "PRIMETIME_CACHE": str(CACHE),
        "PRIMETIME_HOME": "/var/lib/primetime-configure",
        "HOME": "/root",
    }
    run = [sys.executable, "-P", "-m"]
    command = [*run, f"{PROVIDERS}.ec2.boot.self_converge", SETTINGS["topology"], instance, str(SETTINGS["within_s"])]
    with LOG.open("ab") as log:
        if subprocess.run(command, cwd=home / "tree", env=environment, stdout=log, stderr=log).returncode:
            raise Failed(f"its roles did not pass all checks within {SETTINGS['within_s']} s: see above")
        command = [*run, f"{PROVIDERS}.image_cleanup", SETTINGS["topology"], ",".join(SETTINGS["groups"])]
        if baked() and subprocess.run(command, cwd=home / "tree", env=environment, stdout=log, stderr=log).returncode:
            raise Failed("identity and secrets could not be removed: see above")


def baked() -> bool:
    """Whether this machine only exists to become an image."""
    return bool(SETTINGS.get("bake"))


def end() -> None:
    """Power off a machine that becomes an image: the image is created from the stopped machine."""
    LOG.unlink()
    subprocess.run(["systemctl", "poweroff"])


def let_in() -> None:
    """Allow the operators' SSH key to log in."""
    AUTHORIZED.parent.mkdir(mode=0o700, exist_ok=True)
    existing = AUTHORIZED.read_text() if AUTHORIZED.exists() else ""
    if SETTINGS["ssh_key"] not in existing:
        AUTHORIZED.write_text(existing + SETTINGS["ssh_key"] + "\n")
        AUTHORIZED.chmod(0o600)


def keep_spool(instance: str) -> None:
    """Keep the spool's volume when this machine is terminated: from now on it may hold acknowledged events.

    If configuration fails before this point, the empty volume is deleted with the machine.
    """
    if device := SETTINGS.get("spool_device"):
        asked = {
            "Action": "ModifyInstanceAttribute",
            "Version": "2016-11-15",
            "InstanceId": instance,
            "BlockDeviceMapping.1.DeviceName": device,
            "BlockDeviceMapping.1.Ebs.DeleteOnTermination": "false",
        }
        call("ec2", "POST", "/", urllib.parse.urlencode(asked).encode())


def complete(instance: str, result: str) -> None:
    """Complete the launch hook. Machines outside of scaling groups have none."""
    if not SETTINGS["hook"]:
        return
    asked = {
        "Action": "CompleteLifecycleAction",
        "Version": "2011-01-01",
        "AutoScalingGroupName": SETTINGS["scaling_group"],
        "LifecycleHookName": SETTINGS["hook"],
        "InstanceId": instance,
        "LifecycleActionResult": result,
    }
    call("autoscaling", "POST", "/", urllib.parse.urlencode(asked).encode())


def say(sentence: str) -> None:
    with LOG.open("a") as log:
        log.write(f"{datetime.datetime.now(datetime.UTC):%Y-%m-%dT%H:%M:%SZ} {sentence}\n")
    print(f"primetime: {sentence}", flush=True)


def main() -> int:
    instance, result = instance_id(), "ABANDON"
    mine = f"hosts/{SETTINGS['group']}/{instance}"
    try:
        let_in()
        call("s3", "PUT", bucket(f"{mine}/ssh_host_key.pub"), HOST_KEY.read_bytes())
        scratch = HOME / ".new"
        scratch.mkdir(parents=True, exist_ok=True)
        say(f"{instance} of {SETTINGS['topology']} {SETTINGS['group']}: bundle {SETTINGS['version']}")
        home = unpack(fetch(scratch), scratch)
        if baked() or SETTINGS["hook"]:  # the ledger must not miss its spool
            LAUNCHING.touch()
        configure(home, instance)
        keep_spool(instance)
        if not baked():
            LAUNCHING.unlink(missing_ok=True)
        result = "CONTINUE"
        say("configured: all checks of its roles passed")
    except Exception as error:
        say(str(error) if isinstance(error, Failed) else f"{type(error).__name__}: {error}")
    say(f"launch: {result}")
    try:
        call("s3", "PUT", bucket(f"{mine}/configure.log"), LOG.read_bytes())
    finally:
        try:
            complete(instance, result)
        except Failed as error:  # the hook will time out
            result = "ABANDON"
            say(f"the launch hook was not completed: {error}")
            say(f"launch: {result}")
            call("s3", "PUT", bucket(f"{mine}/configure.log"), LOG.read_bytes())
    if baked():
        end()
    return 0 if result == "CONTINUE" else 1


if __name__ == "__main__":
    sys.exit(main())
