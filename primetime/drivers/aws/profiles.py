"""Profiles with temporary credentials: SSO, assumed roles, web identity, `credential_process`.

botocore can resolve them too, but importing it would double the start time of a command, and its 30 MB would be part of
each host's bundle. This module reads the same files and keys. It writes only the renewed token of an SSO session, to
the file where AWS's command line keeps it.
"""

from __future__ import annotations

import configparser
import hashlib
import json
import os
import shlex
import subprocess
import time
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Mapping
from datetime import UTC, datetime
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.files import write_text
from primetime.drivers.aws import query_protocol, regions
from primetime.drivers.aws.credentials import Credentials, from_environment, from_role
from primetime.drivers.aws.metadata import Metadata

TIMEOUT_S = 30.0
PROCESS_S = 120.0  # a program may wait for a person to enter a second factor
AHEAD_S = 300.0  # an SSO token that expires sooner is renewed first
SESSION = "primetime"  # session name of an assumed role in CloudTrail
Section = Mapping[str, str]


class Profiles:
    """The profiles in the credentials and config files, merged as in AWS's command line."""

    def __init__(self, environ: Mapping[str, str]) -> None:
        self._environ = environ
        self.folder = Path(environ.get("HOME", "~")).expanduser() / ".aws"
        self.files = (
            Path(environ.get("AWS_SHARED_CREDENTIALS_FILE") or self.folder / "credentials").expanduser(),
            Path(environ.get("AWS_CONFIG_FILE") or self.folder / "config").expanduser(),
        )
        self._keys, self._config = (_read(path) for path in self.files)

    def section(self, name: str) -> Section:
        """A profile's values. The credentials file takes precedence. Empty if there is none."""
        config = self._config.get(name if name == "default" else f"profile {name}", {})
        return {**config, **self._keys.get(name, {})}

    def credentials(self, name: str, behind: tuple[str, ...] = ()) -> Credentials | None:
        """The credentials of a profile; None if it has none. `behind`: the profiles that refer to it."""
        values = self.section(name)
        if name in behind:
            raise UsageError(
                f"profiles {' → '.join((*behind, name))} refer to each other in a circle: correct source_profile"
            )
        if "role_arn" in values and not (behind and "aws_access_key_id" in values):
            return self._role(name, values, behind)
        if "sso_account_id" in values:
            return self._sso(name, values)
        if "aws_access_key_id" in values and "aws_secret_access_key" in values:
            token = values.get("aws_session_token")
            key, secret = values["aws_access_key_id"], values["aws_secret_access_key"]
            # another program wrote this temporary key and will write the next one: read the file again each minute
            again = time.time() + 360 if token else None
            return Credentials(key, secret, token, again, f"profile {name}")
        if "credential_process" in values:
            return _of_process(name, values["credential_process"], self._environ)
        return None

    def _role(self, name: str, values: Section, behind: tuple[str, ...]) -> Credentials:
        session = values.get("role_session_name", SESSION)
        if token_file := values.get("web_identity_token_file"):
            return web_identity(values["role_arn"], Path(token_file), session, self._region(values), self._environ)
        asked: dict[str, Any] = {"RoleArn": values["role_arn"], "RoleSessionName": session}
        asked |= {"ExternalId": values.get("external_id"), "DurationSeconds": values.get("duration_seconds")}
        if serial := values.get("mfa_serial"):
            asked |= {"SerialNumber": serial, "TokenCode": _code(name, serial)}
        from primetime.drivers.aws.iam import StsDriver  # imported late: avoids a circular import

        source = self._source(name, values, behind)
        sts = StsDriver(source.access_key, source.secret, token=source.token, region=self._region(values))
        return _of_sts(sts.connection.ask("AssumeRole", **asked)["Credentials"], f"role {values['role_arn']}")

    def _source(self, name: str, values: Section, behind: tuple[str, ...]) -> Credentials:
        """The credentials that assume the role."""
        if other := values.get("source_profile"):
            if other == name:  # its own keys
                behind = ()
                own = {key: value for key, value in values.items() if key.startswith("aws_")}
                if {"aws_access_key_id", "aws_secret_access_key"} <= own.keys():
                    return Credentials(own["aws_access_key_id"], own["aws_secret_access_key"])
            if found := self.credentials(other, (*behind, name)):
                return found
            raise UsageError(
                f"profile {name} uses profile {other}, which has no credentials: add them, or correct source_profile"
            )
        where = values.get("credential_source")
        if where == "Environment" and (found := from_environment(self._environ)):
            return found
        if where == "Ec2InstanceMetadata":
            return from_role(Metadata(self._environ))
        raise UsageError(f"profile {name} has role_arn but no source_profile: add the profile that may assume the role")

    def _region(self, values: Section) -> str:
        return regions.default_region(self._environ) or values.get("region") or "us-east-1"

    def _sso(self, name: str, values: Section) -> Credentials:
        """Credentials of a role, from the token of `aws sso login`."""
        session = values.get("sso_session", "")
        settings = {**values, **self._config.get(f"sso-session {session}", {})}
        if not {"sso_start_url", "sso_region", "sso_role_name"} <= settings.keys():
            raise UsageError(
                f"profile {name} lacks sso_start_url, sso_region or sso_role_name: run 'aws configure sso'"
            )
        cached = self.folder / "sso" / "cache" / f"{_sha1(session or settings['sso_start_url'])}.json"
        token = self._sso_token(name, cached, settings["sso_region"])
        asked = urllib.parse.urlencode(
            {"role_name": settings["sso_role_name"], "account_id": settings["sso_account_id"]}
        )
        url = f"{self._url('portal.sso', settings['sso_region'])}/federation/credentials?{asked}"
        answer = _call(url, headers={"x-amz-sso_bearer_token": token}, otherwise=_login(name))["roleCredentials"]
        return Credentials(
            answer["accessKeyId"],
            answer["secretAccessKey"],
            answer["sessionToken"],
            answer["expiration"] / 1000,
            f"profile {name} (SSO)",
        )

    def _sso_token(self, name: str, cached: Path, region: str) -> str:
        """The session's token, renewed before it expires if AWS allows it."""
        try:
            held = json.loads(cached.read_text())
            left_s = _epoch(held["expiresAt"]) - time.time()
        except (OSError, ValueError, KeyError) as error:
            raise PrimetimeError(f"profile {name} has no SSO session on this machine: {_login(name)}") from error
        if left_s > AHEAD_S:
            return str(held["accessToken"])
        if not {"refreshToken", "clientId", "clientSecret"} <= held.keys():
            if left_s > 0:
                return str(held["accessToken"])
            raise PrimetimeError(f"the SSO session of profile {name} has expired: {_login(name)}")
        asked = {
            "grantType": "refresh_token",
            **{key: held[key] for key in ("clientId", "clientSecret", "refreshToken")},
        }
        body = json.dumps(asked).encode()
        answer = _call(f"{self._url('oidc', region)}/token", body, {"Content-Type": "application/json"}, _login(name))
        expires = datetime.fromtimestamp(time.time() + answer["expiresIn"], UTC)
        held |= {"accessToken": answer["accessToken"], "expiresAt": expires.strftime("%Y-%m-%dT%H:%M:%SZ")}
        held["refreshToken"] = answer.get("refreshToken", held["refreshToken"])
        write_text(cached, json.dumps(held), mode=0o600)
        return str(held["accessToken"])

    def _url(self, service: str, region: str) -> str:
        return regions.endpoint(service, region, self._environ).url


def web_identity(role: str, token_file: Path, session: str, region: str, environ: Mapping[str, str]) -> Credentials:
    """Credentials of a role for the holder of a trusted provider's token: a CI job, a pod. This call is not signed."""
    try:
        token = token_file.read_text().strip()
    except OSError as error:
        raise UsageError(
            f"{token_file} cannot be read ({error.strerror}): it must contain the token for role {role}"
        ) from error
    asked = {"Action": "AssumeRoleWithWebIdentity", "Version": "2011-06-15", "RoleArn": role}
    asked |= {"RoleSessionName": session, "WebIdentityToken": token}
    url = regions.endpoint("sts", region, environ).url
    otherwise = (
        f"role {role} does not accept the token in {token_file}: check the role's trust policy, and "
        "that the token has not expired"
    )
    answer = _open(f"{url}/", urllib.parse.urlencode(asked).encode(), {}, otherwise)
    document = query_protocol.plain(ElementTree.XML(answer))
    return _of_sts(document["AssumeRoleWithWebIdentityResult"]["Credentials"], f"role {role} (web identity)")


def _of_sts(answer: Mapping[str, str], source: str) -> Credentials:
    key, secret, token = answer["AccessKeyId"], answer["SecretAccessKey"], answer["SessionToken"]
    return Credentials(key, secret, token, _epoch(answer["Expiration"]), source)


def _of_process(name: str, command: str, environ: Mapping[str, str]) -> Credentials:
    """Credentials that a program prints:
    https://docs.aws.amazon.com/sdkref/latest/guide/feature-process-credentials.html"""
    words = shlex.split(command)
    try:
        done = subprocess.run(words, capture_output=True, text=True, timeout=PROCESS_S, env=dict(environ))
    except (OSError, subprocess.TimeoutExpired) as error:
        raise PrimetimeError(
            f"credential_process of profile {name} cannot be run: {error}: correct the profile"
        ) from error
    if done.returncode:
        reason = (done.stderr.strip().splitlines() or ["no error message"])[-1]
        raise PrimetimeError(f"credential_process of profile {name} failed ({done.returncode}): {reason}")
    try:
        output = json.loads(done.stdout)
        expires = _epoch(output["Expiration"]) if output.get("Expiration") else None
        key, secret = output["AccessKeyId"], output["SecretAccessKey"]
        return Credentials(key, secret, output.get("SessionToken"), expires, f"profile {name} ({words[0]})")
    except (ValueError, KeyError, TypeError) as error:
        raise PrimetimeError(
            f"credential_process of profile {name} printed no valid credentials: run it by hand to see its output"
        ) from error


def _code(name: str, serial: str) -> str:
    if not os.isatty(0):
        raise UsageError(
            f"profile {name} needs a code from {serial}: run this command in a terminal, or use 'aws sso login'"
        )
    return input(f"Code of {serial}: ").strip()


def _call(url: str, body: bytes | None = None, headers: Mapping[str, str] | None = None, otherwise: str = "") -> Any:
    return json.loads(_open(url, body, headers or {}, otherwise))


def _open(url: str, body: bytes | None, headers: Mapping[str, str], otherwise: str) -> bytes:
    request = urllib.request.Request(url, data=body, headers=dict(headers))
    where = urllib.parse.urlsplit(url).netloc
    try:
        with urllib.request.urlopen(request, timeout=TIMEOUT_S) as answer:
            return bytes(answer.read())
    except urllib.error.HTTPError as error:
        raise PrimetimeError(f"{where} refused the request ({error.code}): {otherwise}") from error
    except OSError as error:
        raise PrimetimeError(f"{where} does not answer ({error}): check that this machine can reach it") from error


def _login(name: str) -> str:
    return f"aws sso login --profile {shlex.quote(name)}, then run the command again"


def _epoch(text: str) -> float:
    time = datetime.fromisoformat(text.replace("UTC", "Z").replace("Z", "+00:00"))
    return (time if time.tzinfo else time.replace(tzinfo=UTC)).timestamp()


def _sha1(text: str) -> str:
    return hashlib.sha1(text.encode(), usedforsecurity=False).hexdigest()


def _read(path: Path) -> dict[str, dict[str, str]]:
    parser = configparser.RawConfigParser()
    try:
        parser.read_string(path.read_text())
    except FileNotFoundError:
        return {}
    except (OSError, UnicodeDecodeError, configparser.Error) as error:
        raise UsageError(f"{path} cannot be read: {str(error).splitlines()[0]}: correct the file") from error
    return {name: dict(parser[name]) for name in parser.sections()}
