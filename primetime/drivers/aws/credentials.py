"""AWS credentials from botocore's chain, whose failures become errors with a next step.

The order is: keys or a web identity in the environment, a profile, a container, the instance's role (IMDSv2). A profile
that AWS_PROFILE names is the last, because the others may belong to another account.
"""

from __future__ import annotations

import logging
import os
import shlex
import shutil
import threading
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import cache
from typing import Any

from botocore.config import Config
from botocore.credentials import Credentials, EnvProvider
from botocore.exceptions import BotoCoreError, CredentialRetrievalError, HTTPClientError, NoCredentialsError
from botocore.httpsession import URLLib3Session

from primetime.core import tls
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.messages.masking import masked_output
from primetime.core.waiting import stretch
from primetime.drivers.aws import regions, transport
from primetime.drivers.aws.errors import NoCredentials
from primetime.drivers.aws.metadata import Metadata
from primetime.drivers.aws.profiles import configured_region, new_session, profile_name, read_profiles
from primetime.drivers.errors import DriverUsageError

SESSION_NAME = "primetime"  # of an assumed role, in CloudTrail
REREAD_S = 60.0  # another program has written a profile's temporary key, and will write the next one
_CALL_S, _METADATA_S = 30.0, 2.0
_FROM_FILES = ("shared-credentials-file", "config-file")
_LOGIN_KEYS = {"role_arn", "sso_account_id", "aws_access_key_id", "credential_process", "login_session"}
_CONTAINER = ("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI")
_TOKEN_HINT = "check the role's trust policy, and that the token in {} has not expired"
_SOURCES_HINT = (
    "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE with ~/.aws/credentials, "
    "or give this instance a role. The instance's role"
)

if not logging.getLogger("botocore").level:
    logging.getLogger("botocore").setLevel(logging.ERROR)  # its debug lines quote secrets, and we report its failures

_BotocoreCredentials: Any = Credentials  # not typed


class Login(_BotocoreCredentials):  # type: ignore[misc]
    """The credentials of one source, which botocore renews before they expire. `hint`: what to do if that fails."""

    def __init__(self, source: str, hint: str, load: Callable[[], Any], sso_hint: str = "") -> None:
        super().__init__("", "")
        self._source = source
        self._hint = hint
        self._sso_hint = sso_hint
        self._load = load
        self._found: Any = None
        self._loaded_at = time.monotonic()
        self._lock = threading.Lock()  # the user may be asked for a code: only once
        self.get_frozen_credentials()

    def get_frozen_credentials(self) -> Any:
        """Access key, secret key and token for the next signature."""
        with self._lock:
            try:
                if self._found is None:
                    self._found = self._load()
                elif self._is_due_in_file():
                    self._loaded_at = time.monotonic()
                    with suppress(BotoCoreError):  # it may be half written
                        self._found = self._load()
                return self._found.get_frozen_credentials()
            except PrimetimeError:
                raise
            except CredentialRetrievalError as error:  # it quotes a program's error output
                raise self._explain(error, masked_output(str(error))) from None
            except Exception as error:  # botocore also lets errors of files, JSON and child processes pass
                raise self._explain(error, str(error)) from error

    def _is_due_in_file(self) -> bool:
        is_temporary = self._found.method in _FROM_FILES and self._found.token
        return bool(is_temporary) and time.monotonic() - self._loaded_at > REREAD_S

    def _explain(self, error: Exception, text: str) -> PrimetimeError:
        kind = type(error).__name__
        message = " ".join(text.split()).rstrip(".")
        problem = f"{self._source} gave no credentials: {message}"
        if isinstance(error, EOFError):  # at the prompt
            return UsageError(f"{self._source} needs the code of its mfa_serial", hint="run this command in a terminal")
        if kind == "FileNotFoundError" or kind.endswith(("ConfigError", "ParseError", "PartialCredentialsError")):
            return UsageError(problem, hint=f"correct {self._source}")
        if "SSO" in kind or kind == "TokenRetrievalError":  # also of the profile that assumes a role
            return PrimetimeError(problem, hint=self._sso_hint)
        is_unreachable = isinstance(error, HTTPClientError) or "Connect" in kind or "Timeout" in kind
        return PrimetimeError(
            problem, "check that this machine can reach that address" if is_unreachable else self._hint
        )


def given_or_shared(key: str | None, secret: str | None, token: str | None) -> Any:
    """The given credentials, or else this machine's, which may belong to another account."""
    if key and secret:
        return Credentials(key, secret, token)
    if key or secret:
        raise DriverUsageError(f"the AWS driver's {'secret' if key else 'key'} is empty", hint="pass both, or neither")
    if token or "" in (key, secret):
        logging.getLogger("primetime").warning(
            "the AWS driver's key and secret are empty, so it uses the environment, a profile or a role"
        )
    return shared()


def shared() -> Any:
    """One login for all drivers of a process with the same environment, so that users are asked only once."""
    return _find_for(frozenset(item for item in os.environ.items() if item[0].startswith(("AWS_", "HOME"))))


@cache
def _find_for(_environment: object) -> Any:
    return find()


def find() -> Any:
    """The credentials of the first source that has some. Raises PrimetimeError."""
    key, secret = os.environ.get("AWS_ACCESS_KEY_ID"), os.environ.get("AWS_SECRET_ACCESS_KEY")
    if bool(key) != bool(secret):
        missing = "AWS_SECRET_ACCESS_KEY" if key else "AWS_ACCESS_KEY_ID"
        raise UsageError(
            f"{missing} is missing", hint="set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or neither"
        )
    if key:
        return EnvProvider().load()
    token_file, role = os.environ.get("AWS_WEB_IDENTITY_TOKEN_FILE"), os.environ.get("AWS_ROLE_ARN")
    if token_file and role:  # botocore would prefer the role of a profile
        return Login(f"role {role} (web identity)", _TOKEN_HINT.format(token_file), _without_profiles)
    if os.environ.get("AWS_PROFILE") or _LOGIN_KEYS & read_profiles().get("default", {}).keys():
        return _from_profile()
    if variable := next(filter(os.environ.get, _CONTAINER), None):
        return Login("the container", f"check {variable}, and the container's role", _without_profiles)
    return Login("this instance's role", "check the role's trust policy", _without_profiles)


def _from_profile() -> Login:
    name, profiles = profile_name(), read_profiles()
    profile, origin = profiles.get(name, {}), _origin(profiles, name)
    if not _LOGIN_KEYS & profile.keys():
        files = map(new_session(None).get_config_variable, ("credentials_file", "config_file"))
        raise UsageError(
            f"profile {name} has no credentials: {' and '.join(map(os.path.expanduser, files))} have no "
            "aws_access_key_id, role_arn, sso_session, login_session or credential_process for it"
        )
    hint = sso_hint = f"aws sso login --profile {shlex.quote(origin)}, then run the command again"
    if "credential_process" in profile:
        hint = "run its credential_process by hand, and check the output"
    elif _LOGIN_KEYS & profiles.get(origin, {}).keys() == {"login_session"}:
        if not shutil.which("aws"):
            raise UsageError(f"profile {origin} is from aws login, but aws is not in PATH", "install AWS's CLI")
        hint = f"aws login --profile {shlex.quote(origin)}, then run the command again"
    elif token_file := profile.get("web_identity_token_file"):
        hint = _TOKEN_HINT.format(token_file)
    elif "role_arn" in profile:
        hint = "check the role's trust policy, and the credentials that assume it"
    return Login(f"profile {name}", hint, lambda: _of_profile(name), sso_hint)


def _of_profile(name: str) -> Any:
    if found := _resolve(new_session(name), without=("container-role", "iam-role")):
        return found
    raise NoCredentialsError


def _origin(profiles: Mapping[str, Mapping[str, Any]], name: str) -> str:
    """The last profile in the chain of `source_profile` that starts at `name`."""
    chain = [name]
    while (source := profiles.get(chain[-1], {}).get("source_profile")) and source not in chain:
        chain.append(source)
    return chain[-1]


def _without_profiles() -> Any:
    session = new_session(None)
    session.full_config["profiles"] = {"default": {}}
    if found := _resolve(session):
        return found
    is_disabled = os.environ.get("AWS_EC2_METADATA_DISABLED", "").lower() == "true"
    reason = "was not tried (AWS_EC2_METADATA_DISABLED is true)" if is_disabled else f"is not at {Metadata().service}"
    raise NoCredentials("No AWS credentials", hint=f"{_SOURCES_HINT} {reason}")


def _resolve(session: Any, without: tuple[str, ...] = ()) -> Any:
    """Run botocore's chain. None if no source has credentials."""
    for name, profile in session.full_config["profiles"].items():
        if profile.pop("login_session", None):  # botocore would need awscrt; the CLI that logged in has it
            export = ["aws", "configure", "export-credentials", "--profile", name, "--format", "process"]
            profile.setdefault("credential_process", shlex.join(export))
        profile.setdefault("role_session_name", SESSION_NAME)
    session.set_config_variable("region", configured_region())
    session.set_config_variable("ec2_metadata_v1_disabled", True)
    session.set_config_variable("ec2_metadata_service_endpoint", Metadata().service)
    session.set_default_client_config(Config(retries={"mode": "standard", "total_max_attempts": 3}))
    session.register("before-send", _send)
    chain = session.get_component("credential_provider")
    # A proxy would answer with its own role, and botocore has no public way around it.
    chain.get_provider("iam-role")._role_fetcher._session = URLLib3Session(timeout=stretch(_METADATA_S))
    for method in (*without, "ec2-credentials-file", "boto-config"):  # the last two are older than AWS's command line
        chain.remove(method)
    return session.get_credentials()


def _send(request: Any, **_: Any) -> Any:
    """A call to STS or SSO."""
    server = regions.parse_url(request.url)
    try:
        response = transport.exchange(transport.TrustingConnection(**vars(server), timeout=stretch(_CALL_S)), request)
    except HTTPClientError as error:
        if untrusted := tls.refusal(error, f"{server.host}:{server.port}"):
            raise PrimetimeError(untrusted) from error
        raise
    return transport.for_botocore(response, response.content)
