"""Sources of AWS credentials and their order, and renewal of a role's credentials before they expire."""

import json
import threading
import time
from collections.abc import Iterator
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any, ClassVar

import pytest

from primetime.core.errors import PrimetimeError, UsageError
from primetime.drivers.aws import credentials
from tests.support.aws.isolation import NO_METADATA
from tests.support.aws.logins import find_in

KEYS = {"AWS_ACCESS_KEY_ID": "AKENV", "AWS_SECRET_ACCESS_KEY": "s"}


@pytest.fixture
def home(tmp_path: Path) -> Path:
    (tmp_path / ".aws").mkdir()
    (tmp_path / ".aws" / "credentials").write_text(
        "[default]\naws_access_key_id = AKDEF\naws_secret_access_key = s\n"
        "[show]\naws_access_key_id = AKSHOW\naws_secret_access_key = s\naws_session_token = t\n"
    )
    (tmp_path / ".aws" / "config").write_text("[profile late]\naws_access_key_id = AKLATE\naws_secret_access_key = s\n")
    return tmp_path


@pytest.mark.parametrize(
    ("environ", "key", "token"),
    [
        (KEYS, "AKENV", None),
        ({**KEYS, "AWS_SESSION_TOKEN": "t", "AWS_PROFILE": "show"}, "AKENV", "t"),
        ({}, "AKDEF", None),
        ({"AWS_PROFILE": "show"}, "AKSHOW", "t"),
        ({"AWS_PROFILE": "late"}, "AKLATE", None),
    ],
)
def test_the_environment_has_priority_over_a_profile(
    environ: dict[str, str], key: str, token: str | None, home: Path
) -> None:
    found = find_in({**NO_METADATA, "HOME": str(home), **environ}).get_frozen_credentials()
    assert (found.access_key, found.token) == (key, token)


def test_an_incomplete_key_is_reported() -> None:
    with pytest.raises(UsageError, match="AWS_SECRET_ACCESS_KEY is missing"):
        find_in({**NO_METADATA, "AWS_ACCESS_KEY_ID": "AK"})


def test_a_missing_profile_is_reported_with_the_searched_files(home: Path) -> None:
    with pytest.raises(UsageError, match=r"profile nope has no credentials: .*/\.aws/credentials"):
        find_in({**NO_METADATA, "HOME": str(home), "AWS_PROFILE": "nope"})


def test_missing_credentials_are_reported_with_all_sources(tmp_path: Path) -> None:
    with pytest.raises(PrimetimeError, match="No AWS credentials: set AWS_ACCESS_KEY_ID"):
        find_in({"HOME": str(tmp_path), **NO_METADATA})


def test_keys_in_the_environment_need_no_profile(home: Path) -> None:
    assert find_in({**NO_METADATA, **KEYS, "HOME": str(home), "AWS_PROFILE": "nope"}).access_key == "AKENV"


def test_a_temporary_key_is_read_again_from_its_file(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(credentials, "REREAD_S", -1)
    found, file = find_in({**NO_METADATA, "HOME": str(home), "AWS_PROFILE": "show"}), home / ".aws" / "credentials"
    file.write_text(file.read_text().replace("AKSHOW", "AKNEXT"))
    assert found.get_frozen_credentials().access_key == "AKNEXT"


def test_a_broken_file_is_named(home: Path) -> None:
    (home / ".aws" / "config").write_text("no section")
    with pytest.raises(UsageError, match=r"\.aws/config cannot be read"):
        find_in({**NO_METADATA, "HOME": str(home)})


class Metadata(BaseHTTPRequestHandler):
    """IMDSv2: a token first, then a role's credentials, each time others."""

    given: ClassVar[list[float]] = []  # when each one expires, epoch seconds

    def do_PUT(self) -> None:
        self._answer("a-token" if self.headers["X-aws-ec2-metadata-token-ttl-seconds"] else None)

    def do_GET(self) -> None:
        if self.headers["X-aws-ec2-metadata-token"] != "a-token":
            self._answer(None)
        elif self.path.endswith("/security-credentials/"):
            self._answer("collector")
        elif not self.given:
            self._answer(None)
        else:
            expires = datetime.fromtimestamp(self.given.pop(0), UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
            keys = {"AccessKeyId": f"AK{len(self.given)}", "SecretAccessKey": "s", "Token": "t", "Expiration": expires}
            self._answer(json.dumps(keys))

    def _answer(self, text: str | None) -> None:
        self.send_response(200 if text else 401)
        self.end_headers()
        self.wfile.write((text or "").encode())

    def log_message(self, *words: Any) -> None:
        pass


@pytest.fixture
def metadata() -> Iterator[str]:
    server = ThreadingHTTPServer(("127.0.0.1", 0), Metadata)
    threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
    yield f"http://127.0.0.1:{server.server_address[1]}"
    server.shutdown()
    server.server_close()


def of_role(metadata: str, home: Path, *lifetimes_s: float) -> Any:
    """Behind a proxy that does not exist, and must not be asked."""
    Metadata.given = [time.time() + each for each in lifetimes_s]
    environ = {"HOME": str(home), "AWS_EC2_METADATA_SERVICE_ENDPOINT": metadata, "http_proxy": "http://127.0.0.1:0"}
    return find_in(environ)


def test_a_role_s_credentials_are_renewed_before_they_expire(metadata: str, tmp_path: Path, later: Any) -> None:
    found = of_role(metadata, tmp_path, 3600, 7200)
    later(2000)
    assert found.get_frozen_credentials().access_key == "AK1"
    later(3400)
    assert found.get_frozen_credentials().access_key == "AK0"


def test_a_silent_metadata_service_is_no_error_while_credentials_are_valid(
    metadata: str, tmp_path: Path, later: Any
) -> None:
    found = of_role(metadata, tmp_path, 3600)
    later(3400)
    assert found.get_frozen_credentials().access_key == "AK0"
