"""Temporary credentials: SSO, assumed roles, web identity, a program; renewed while a command runs."""

import hashlib
import json
import subprocess
import sys
import threading
import time
import traceback
from collections.abc import Iterator
from dataclasses import dataclass, field
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl, urlsplit

import pytest

from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.paths import REPO
from primetime.drivers.aws import credentials
from tests.support.aws.isolation import NO_METADATA
from tests.support.aws.logins import find_in

pytestmark = pytest.mark.release

CONFIG = """\
[profile sso]
sso_session = work
sso_account_id = 123456789012
sso_role_name = ops
region = eu-central-1
[sso-session work]
sso_start_url = https://work.example.test/start
sso_region = eu-central-1
[profile base]
aws_access_key_id = AKBASE
aws_secret_access_key = s
[profile show]
role_arn = arn:aws:iam::123456789012:role/show
source_profile = base
external_id = ext
[profile job]
role_arn = arn:aws:iam::123456789012:role/job
web_identity_token_file = {token}
[profile tool]
credential_process = /bin/sh {tool}
[profile round]
role_arn = arn:aws:iam::123456789012:role/x
source_profile = round-again
[profile round-again]
role_arn = arn:aws:iam::123456789012:role/x
source_profile = round
[profile alone]
role_arn = arn:aws:iam::123456789012:role/x
[profile second-factor]
role_arn = arn:aws:iam::123456789012:role/x
source_profile = base
mfa_serial = arn:aws:iam::123456789012:mfa/ops
[profile console]
login_session = arn:aws:iam::123456789012:user/ops
[profile after-console]
role_arn = arn:aws:iam::123456789012:role/show
source_profile = console
[profile chained]
role_arn = arn:aws:iam::123456789012:role/show
source_profile = sso
"""


@dataclass
class Aws:
    """STS, SSO's portal and its tokens on loopback; each answer has another key."""

    url: str = ""
    asked: list[tuple[str, dict[str, str]]] = field(default_factory=list)
    lasts_s: float = 3600
    refuses: bool = False

    def answer(self, path: str, body: str, headers: Any) -> str:
        action = dict(parse_qsl(body)).get("Action", "") if "=" in body else ""
        self.asked.append((action or path, dict(parse_qsl(body)) | {"auth": headers.get("Authorization") or ""}))
        key, expires = f"AK{len(self.asked)}", time.time() + self.lasts_s
        if path == "/token":
            return json.dumps({"accessToken": "renewed", "expiresIn": 28800, "refreshToken": "r2"})
        if path.startswith("/federation"):
            self.asked[-1][1]["token"] = headers["x-amz-sso_bearer_token"]
            made = {"accessKeyId": key, "secretAccessKey": "s", "sessionToken": "t", "expiration": int(expires * 1000)}
            return json.dumps({"roleCredentials": made})
        at = datetime.fromtimestamp(expires, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
        if path == "/container":
            return json.dumps({"AccessKeyId": key, "SecretAccessKey": "s", "Token": "t", "Expiration": at})
        key_fields = (
            f"<AccessKeyId>{key}</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken>"
        )
        result = (
            f"<{action}Result><Credentials>{key_fields}<Expiration>{at}</Expiration></Credentials></{action}Result>"
        )
        return f'<{action}Response xmlns="https://sts.amazonaws.com/doc/2011-06-15/">{result}</{action}Response>'


@pytest.fixture
def aws() -> Iterator[Aws]:
    fake_aws = Aws()

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            body = self.rfile.read(int(self.headers["Content-Length"] or 0)).decode()
            text = fake_aws.answer(urlsplit(self.path).path, body, self.headers)
            if fake_aws.refuses:
                error = "<Code>InvalidIdentityToken</Code><Message>The token is not valid.</Message>"
                text = f"<ErrorResponse><Error>{error}</Error></ErrorResponse>"
            self.send_response(403 if fake_aws.refuses else 200)
            self.send_header("Content-Type", "text/xml")
            self.end_headers()
            self.wfile.write(text.encode())

        do_GET = do_POST

        def log_message(self, *words: object) -> None:
            pass

    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
    fake_aws.url = f"http://127.0.0.1:{server.server_address[1]}"
    yield fake_aws
    server.shutdown()
    server.server_close()


@pytest.fixture
def environ(aws: Aws, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> dict[str, str]:
    for reader in ("credentials.SSOProvider", "tokens.SSOTokenProvider"):  # they read HOME at their import
        monkeypatch.setattr(f"botocore.{reader}._SSO_TOKEN_CACHE_DIR", str(tmp_path / ".aws" / "sso" / "cache"))
    (tmp_path / ".aws" / "sso" / "cache").mkdir(parents=True)
    (tmp_path / "token").write_text("a-token")
    (tmp_path / "tool").write_text(f"cat {tmp_path / 'said'}")
    (tmp_path / "said").write_text(json.dumps({"Version": 1, "AccessKeyId": "AKTOOL", "SecretAccessKey": "s"}))
    text = CONFIG.replace("{token}", str(tmp_path / "token")).replace("{tool}", str(tmp_path / "tool"))
    (tmp_path / ".aws" / "config").write_text(text)
    return {"HOME": str(tmp_path), "AWS_ENDPOINT_URL": aws.url, **NO_METADATA, "PATH": "/bin"}


def log_in(environ: dict[str, str], left_s: float, **more: str) -> Path:
    """What `aws sso login` leaves."""
    path = Path(environ["HOME"], ".aws", "sso", "cache", hashlib.sha1(b"work").hexdigest() + ".json")
    expires = datetime.fromtimestamp(time.time() + left_s, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
    path.write_text(json.dumps({"accessToken": "first", "expiresAt": expires, **more}))
    return path


def test_an_sso_session_gives_a_role_s_credentials_and_is_renewed_before_it_ends(
    environ: dict[str, str], aws: Aws
) -> None:
    log_in(environ, 3600)
    assert find_in({**environ, "AWS_PROFILE": "sso"}).get_frozen_credentials().token == "t"
    assert aws.asked[-1][1]["token"] == "first"
    path = log_in(
        environ, 60, refreshToken="r1", clientId="c", clientSecret="s", registrationExpiresAt="2999-01-01T00:00:00Z"
    )
    find_in({**environ, "AWS_PROFILE": "sso"}).get_frozen_credentials()
    assert aws.asked[-1][1]["token"] == "renewed"
    assert json.loads(path.read_text())["refreshToken"] == "r2"


def test_an_expired_sso_session_is_reported_with_the_login_command(environ: dict[str, str]) -> None:
    with pytest.raises(PrimetimeError, match=r"profile sso .* does not exist: aws sso login --profile sso"):
        find_in({**environ, "AWS_PROFILE": "sso"})
    log_in(environ, -60)
    with pytest.raises(PrimetimeError, match=r"profile sso .* has expired.*: aws sso login --profile sso"):
        find_in({**environ, "AWS_PROFILE": "sso"})


def test_a_role_is_assumed_with_its_source_and_renewed(environ: dict[str, str], aws: Aws, later: Any) -> None:
    source = find_in({**environ, "AWS_PROFILE": "show"})
    first = source.get_frozen_credentials()
    action, asked = aws.asked[-1]
    assert (action, asked["ExternalId"]) == ("AssumeRole", "ext") and "Credential=AKBASE/" in asked["auth"]
    assert asked["RoleSessionName"] == "primetime"
    later(2000)
    assert source.get_frozen_credentials() == first
    later(3400)
    assert source.get_frozen_credentials().access_key != first.access_key


@pytest.mark.parametrize("by", ["environment", "profile"])
def test_a_web_identity_token_works_without_a_key(by: str, environ: dict[str, str], aws: Aws) -> None:
    role = {"AWS_ROLE_ARN": "arn:aws:iam::123456789012:role/job"}
    own = {"AWS_WEB_IDENTITY_TOKEN_FILE": str(Path(environ["HOME"], "token")), **role}
    assert (
        find_in({**environ, **(own if by == "environment" else {"AWS_PROFILE": "job"})}).get_frozen_credentials().token
        == "t"
    )
    action, asked = aws.asked[-1]
    assert (action, asked["WebIdentityToken"], asked["auth"]) == ("AssumeRoleWithWebIdentity", "a-token", "")
    assert asked["RoleSessionName"] == "primetime"


def test_a_refused_token_is_reported_with_its_file(environ: dict[str, str], aws: Aws) -> None:
    aws.refuses = True
    with pytest.raises(PrimetimeError, match=r"The token is not valid: check .* the token in .*/token has not"):
        find_in({**environ, "AWS_PROFILE": "job"}).get_frozen_credentials()


def test_a_program_of_the_user_s_gives_credentials(environ: dict[str, str], tmp_path: Path) -> None:
    assert find_in({**environ, "AWS_PROFILE": "tool"}).get_frozen_credentials().access_key == "AKTOOL"
    (tmp_path / "tool").write_text("echo no session >&2; exit 3")
    with pytest.raises(PrimetimeError, match=r"profile tool gave no credentials: .* no session: run its"):
        find_in({**environ, "AWS_PROFILE": "tool"})


def test_a_failed_program_s_secret_is_neither_printed_nor_logged(environ, tmp_path):
    (tmp_path / "tool").write_text("set -x; AWS_SECRET_ACCESS_KEY=$(cat $0.key); exit 3")
    (tmp_path / "tool.key").write_text("wJalrXUt")
    with pytest.raises(PrimetimeError, match=r"AWS_SECRET_ACCESS_KEY=\*\*\*") as raised:
        find_in({**environ, "AWS_PROFILE": "tool"})
    assert "wJalrXUt" not in "".join(traceback.format_exception(raised.value))


@pytest.mark.parametrize(
    ("profile", "says"),
    [
        ("round", "profile round gave no credentials: Infinite loop .*round-again"),
        ("alone", "profile alone .* missing: source_profile or credential_source: correct profile alone"),
    ],
)
def test_a_profile_without_credentials_is_reported(profile: str, says: str, environ: dict[str, str]) -> None:
    with pytest.raises(UsageError, match=says):
        find_in({**environ, "AWS_PROFILE": profile})


def test_the_source_is_asked_once_per_command(environ: dict[str, str], aws: Aws) -> None:
    find_in({**environ, "AWS_PROFILE": "show"})
    aws.asked.clear()
    keys = {credentials.shared().get_frozen_credentials().access_key for _ in range(7)}
    assert len(keys) == len(aws.asked) == 1


def test_a_role_is_assumed_with_an_sso_session(environ: dict[str, str], aws: Aws) -> None:
    with pytest.raises(PrimetimeError, match="aws sso login --profile sso,"):
        find_in({**environ, "AWS_PROFILE": "chained"})
    log_in(environ, 3600)
    assert find_in({**environ, "AWS_PROFILE": "chained"}).get_frozen_credentials().access_key == "AK2"
    assert "Credential=AK1/" in aws.asked[-1][1]["auth"]


def test_a_web_identity_in_the_environment_has_priority_over_a_profile(environ: dict[str, str], aws: Aws) -> None:
    token = {"AWS_WEB_IDENTITY_TOKEN_FILE": str(Path(environ["HOME"], "token"))}
    find_in(
        {**environ, **token, "AWS_ROLE_ARN": "arn:aws:iam::123456789012:role/job", "AWS_PROFILE": "show"}
    ).get_frozen_credentials()
    assert [action for action, _ in aws.asked] == ["AssumeRoleWithWebIdentity"]


def test_a_second_factor_without_a_terminal_is_reported(environ: dict[str, str]) -> None:
    done = subprocess.run(
        [sys.executable, "-c", "from primetime.drivers.aws.credentials import find; find()"],
        env={**environ, "AWS_PROFILE": "second-factor", "PYTHONPATH": str(REPO)},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        start_new_session=True,
    )
    assert "needs the code of its mfa_serial: run this command in a terminal" in done.stderr


def test_a_container_s_credentials_are_read_with_its_token_and_without_a_proxy(environ, aws) -> None:
    environ |= {"AWS_CONTAINER_CREDENTIALS_FULL_URI": f"{aws.url}/container", "AWS_CONTAINER_AUTHORIZATION_TOKEN": "a"}
    environ |= {"http_proxy": "http://127.0.0.1:0", "AWS_EC2_METADATA_SERVICE_ENDPOINT": "http://127.0.0.2:0"}
    keys = find_in(environ).get_frozen_credentials()
    assert (keys.access_key, aws.asked) == ("AK1", [("/container", {"auth": "a"})])


def test_a_session_of_aws_login_is_exported_by_aws_s_command_line(environ, aws, tmp_path) -> None:
    environ |= {"PATH": str(tmp_path), "AWS_PROFILE": "console"}
    with pytest.raises(UsageError, match="aws is not in PATH"):
        find_in(environ)
    words = "configure export-credentials --profile console --format process"
    (tmp_path / "aws").write_text(f'#!/bin/sh\n[ "$*" = "{words}" ] && /bin/cat "$HOME/said"\n')
    (tmp_path / "aws").chmod(0o755)
    find_in(environ | {"AWS_PROFILE": "after-console"})
    assert "AKTOOL" in aws.asked[-1][1]["auth"]
    (tmp_path / "said").unlink()
    with pytest.raises(PrimetimeError, match="aws login --profile console"):
        find_in(environ)
