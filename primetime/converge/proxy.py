"""Gives the proxy in `base_proxy` to the services that connect to the outside."""

from __future__ import annotations

import json
from dataclasses import asdict
from typing import Any

from pyinfra import host

from primetime.converge import this_host
from primetime.converge.operations import secret_file
from primetime.core.proxy import VARIABLE, Proxy
from primetime.rolespec.settings import from_data, settings_classes
from primetime.topology.secrets.value import Value

SECRET = "base_proxy_password"


def declared() -> Proxy | None:
    """The proxy of this host, which never applies to the cluster's network."""
    base: Any = from_data(settings_classes()["base"], host.data)
    if not base.proxy:
        return None
    password = this_host.secret(SECRET).text.rstrip("\r\n") if base.has_proxy_login else ""
    return Proxy(base.proxy, password, (this_host.network()[0], *base.no_proxy))


def install(user: str, folder: str) -> dict[str, str]:
    """Write the proxy for a service of primetime, and return its unit's variables. A change needs no restart."""
    if not (proxy := declared()):
        return {}
    file = f"{folder}/proxy.json"
    content = Value(SECRET, json.dumps(asdict(proxy)))
    secret_file(name=f"Write the HTTP proxy for {user}", content=content, dest=file, user=user, group=user, mode="400")
    return {VARIABLE: file}
