"""Names the hosts that do not run the release of `image`, in the results of `plan` and `status`."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from typing import TypeVar

from primetime.core import distributions
from primetime.core.errors import PrimetimeError
from primetime.inventory import host_releases
from primetime.inventory.records import app_release
from primetime.providers.base import Provider, Result

R = TypeVar("R", bound=Result)


def with_hosts_behind(result: R, provider: Provider) -> R:
    topology, releases = provider.topology, provider.releases()
    lines, behind = host_releases.describe(topology, releases), host_releases.behind(topology, releases)
    with suppress(PrimetimeError):  # no host has the record, which the result already says
        if behind and app_release.lacks_build(topology, target := distributions.release(topology.image)):
            deploy = topology.command("app", "deploy")
            lines.append(f"warning: the app has no build for {target}: run {deploy} before you move its hosts")
    return replace(result, lines=[*result.lines, *lines], details={**result.details, "behind": behind})
