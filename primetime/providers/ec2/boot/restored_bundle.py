"""The bundle for `roll --back`: earlier software and settings, with the present access and calendar."""

from __future__ import annotations

import base64
import hashlib
import io
import json
import re
import tarfile
import tempfile
from functools import cached_property
from pathlib import Path
from typing import Any

from cryptography.exceptions import InvalidSignature

from primetime.core.errors import NotAsDeclared, PrimetimeError, UsageError
from primetime.core.parsing import yaml_text
from primetime.providers.ec2.boot import bundle_schedule
from primetime.providers.ec2.resources.step_context import StepContext
from primetime.topology import Topology, parse
from primetime.topology.ec2 import names as ec2_names
from primetime.topology.guarded_keys import GUARDED, with_keys

KEPT_KEYS = [key for key in GUARDED if key != "backup"]  # that one adds a role, so it goes back with the software
_VERSION = re.compile(r"(?<='version': ')\w+(?=')")  # of the bundle, in the settings of user-data


def restore_user_data(context: StepContext, earlier: str, latest: str) -> str:
    """The `earlier` user-data, with a bundle that has the KEPT_KEYS of the `latest` one. All are in base64.

    Uploads that bundle, unless these keys are the same. NotAsDeclared if they do not fit the earlier topology.
    """
    programs = [base64.b64decode(text).decode(errors="replace") for text in (earlier, latest)]
    versions = [found[0] for found in map(_VERSION.search, programs) if found]
    if len(set(versions)) < 2:
        return earlier
    old, new = (_Bundle(context, version) for version in versions)
    if old.tree == new.tree or old.kept_values == new.kept_values:
        return earlier
    text = with_keys(old.text, new.text, KEPT_KEYS)
    _require_valid(context.topology, old.text, text)
    version = hashlib.sha256(repr((old.version, new.kept_values)).encode()).hexdigest()[:12]
    if version != new.version:  # otherwise an interrupted `--back` has uploaded it
        old.upload_as(version, text)
    kept = ", ".join(key for key in KEPT_KEYS if old.kept_values[key] != new.kept_values[key])
    context.progress(f"bundle {version} restores bundle {old.version}, but keeps the present {kept}")
    return base64.b64encode(_VERSION.sub(version, programs[0]).encode()).decode()


def _require_valid(topology: Topology, earlier: str, merged: str) -> None:
    """Problems of the earlier topology itself do not count: its bundle may have roles that this checkout lacks."""

    def list_problems(text: str) -> set[str]:
        try:
            parse(text, topology.file)
        except UsageError as error:
            return {re.sub(r"^.*?:\d+:\d+: ", "", line) for line in str(error).splitlines()}
        return set()

    if problems := sorted(list_problems(merged) - list_problems(earlier)):
        up, resume = topology.command("up", "--yes"), topology.command("roll", "--yes", "--resume")
        raise NotAsDeclared(
            f"the present shows and access do not fit the earlier topology ({problems[0]})",
            hint=f"undo the change in your checkout instead, then run {up} and {resume}",
        )


class _Bundle:
    """A bundle in the bucket. It is checked as an instance would, because its copy gets a new signature."""

    def __init__(self, context: StepContext, version: str) -> None:
        self._context, self.version = context, version
        self._topology_file = f"inventories/{context.topology.name}.yml"
        folder = f"{ec2_names.BUNDLES}/{version}"
        content, signature = (self._read(f"{folder}/{name}") for name in (ec2_names.MANIFEST, ec2_names.SIGNATURE))
        try:
            context.key(ec2_names.SIGNING).public_key().verify(signature, content)
        except InvalidSignature:
            raise self._tampering_error() from None
        self._manifest = json.loads(content)
        if self._manifest["version"] != version:
            raise self._tampering_error()
        [self.tree] = [file for file in self._manifest["files"] if file["name"] == "tree"]

    @cached_property
    def text(self) -> str:
        """Its topology file, with the last schedule that it has had."""
        context, key = self._context, self._context.key(ec2_names.SIGNING).public_key()
        with tarfile.open(fileobj=io.BytesIO(self._tar)) as tree:
            file = tree.extractfile(self._topology_file)
            assert file
            return bundle_schedule.read(context.aws, context.topology.name, self.version, key) or file.read().decode()

    @cached_property
    def kept_values(self) -> dict[str, Any]:
        data = yaml_text.load(self.text)
        return {key: data.get(key) for key in KEPT_KEYS}

    def upload_as(self, version: str, text: str) -> None:
        """Upload a copy with another topology file. The signature comes last, since it marks a complete bundle."""
        tar = self._repack(text.encode())
        tree = self.tree | {"sha256": hashlib.sha256(tar).hexdigest()}
        files = [tree if file is self.tree else file for file in self._manifest["files"]]
        manifest = json.dumps(self._manifest | {"version": version, "files": files}, indent=1, sort_keys=True).encode()
        folder = f"{ec2_names.BUNDLES}/{version}"
        self._write(f"{ec2_names.FILES}/{tree['sha256']}", tar)
        self._write(f"{folder}/{ec2_names.MANIFEST}", manifest)
        self._write(f"{folder}/{ec2_names.SIGNATURE}", self._context.key(ec2_names.SIGNING).sign(manifest))

    def _repack(self, text: bytes) -> bytes:
        packed = io.BytesIO()
        with tarfile.open(fileobj=io.BytesIO(self._tar)) as old, tarfile.open(fileobj=packed, mode="w") as new:
            for member in old.getmembers():
                if member.name == self._topology_file:
                    member.size = len(text)
                    new.addfile(member, io.BytesIO(text))
                else:
                    new.addfile(member, old.extractfile(member) if member.isfile() else None)
        return packed.getvalue()

    @cached_property
    def _tar(self) -> bytes:
        content = self._read(f"{ec2_names.FILES}/{self.tree['sha256']}")
        if hashlib.sha256(content).hexdigest() != self.tree["sha256"]:
            raise self._tampering_error()
        return content

    def _read(self, key: str) -> bytes:
        return self._context.aws.read(self._context.topology.name, key) or b""

    def _write(self, key: str, content: bytes) -> None:
        with tempfile.NamedTemporaryFile(prefix="primetime-") as file:
            Path(file.name).write_bytes(content)
            self._context.aws.keep(self._context.topology.name, key, Path(file.name))

    def _tampering_error(self) -> PrimetimeError:
        problem = f"bundle {self.version} is missing or does not match its signature, so roll cannot go back"
        return PrimetimeError(problem, hint="find out who changed the bucket")
