"""The topologies and commands of docs/run/first-show.md, and of its companions for own servers and for an app."""

import copy
from collections.abc import Mapping
from typing import Any

import yaml

from primetime.core.paths import REPO
from tests.support.docs.documented import blocks, texts

PAGE = "docs/run/first-show.md"
SERVERS_PAGE, APP_PAGE = "docs/hosts/servers-production.md", "docs/develop/apps.md"
NAME, KEY = "tv-production", "ssh-ed25519 AAAAC3Nz..."  # as they stand on the page
EC2, STAGING = texts(PAGE, "yaml")
_DECLARED = yaml.safe_load(EC2)
_REQUIRED = ("name", "provider", "region", "zones", "network", "image", "controllers", "shows", "settings", "groups")
OPTIONAL_KEYS = [*(key for key in _DECLARED if key not in _REQUIRED), *_DECLARED["settings"]]  # of EC2
[SERVERS] = texts(SERVERS_PAGE, "yaml")
_APP, _APP_ON_EC2, _APP_ON_SERVERS = texts(APP_PAGE, "yaml")[-3:]
# The lines that set all secrets and apply a topology, after their `export`.
[APPLY] = [block.commands[1:] for block in blocks(REPO / SERVERS_PAGE) if block.commands[0].startswith("export ")]


def filled_in(text: str, own: Mapping[str, str]) -> dict[str, Any]:
    """One of the topologies, in which a reader has replaced each key of `own`. Each must be on the page."""
    for written, replacement in own.items():
        assert written in text, f"{PAGE} no longer has {written}"
        text = text.replace(written, replacement)
    return yaml.safe_load(text)


def without(topology: dict[str, Any], *keys: str) -> dict[str, Any]:
    """A copy of a topology without these keys or settings."""
    data = copy.deepcopy(topology)
    for key in keys:
        del (data if key in data else data["settings"])[key]
    return data


def with_second_screen(topology: dict[str, Any]) -> dict[str, Any]:
    """One of the topologies with the page's additions for an app."""
    for text in (_APP, _APP_ON_EC2 if topology["provider"] == "ec2" else _APP_ON_SERVERS):
        topology = topology | {key: topology.get(key, {}) | added for key, added in yaml.safe_load(text).items()}
    return topology


def input_for(line: str, secrets: Mapping[str, str]) -> str:
    """The value that a reader types after a line of APPLY, if it sets a secret."""
    words = line.split()
    return secrets[words[3]] if words[1:3] == ["secret", "set"] else ""
