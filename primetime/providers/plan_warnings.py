"""The warnings of `plan` that follow from the project's files alone."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, datetime

from primetime.artifacts import jar_pins
from primetime.core.paths import page
from primetime.inventory import phones, standing_notes
from primetime.rolespec.dependencies import label
from primetime.rolespec.settings import settings_classes, value
from primetime.topology import Topology, host_groups, idle_settings, store_limits, unapplied_settings
from primetime.topology.safeguards import State, list_safeguards
from primetime.topology.shows import evening, needed_hosts, web_hosts


def plan_warnings(topology: Topology) -> list[str]:
    now = datetime.now(UTC)
    slow = [*needed_hosts.text_lines(topology, now)]
    slow += [f"warning: {problem}" for problem in needed_hosts.find_shortages(topology, now)]
    declared = [
        *(role.warning for role in topology.lone_roles),
        *unapplied_settings.on_hosts(topology),
        *idle_settings.warnings(topology),
        *jar_pins.warnings(),
        *_list_access_exceptions(topology),
    ]
    slow += [*evening.plan_lines(topology), *store_limits.warnings(topology)]
    slow += web_hosts.text_lines(topology)
    return [*standing_notes.list_notes(topology), *declared, *dict.fromkeys(slow), *show_gaps(topology)]


def show_gaps(topology: Topology) -> list[str]:
    """Lines that name the keys which a topology with a timed show still lacks."""
    is_local_staging = topology.extends and not standing_notes.may_serve_audience(topology)
    if not topology.timed or is_local_staging:
        return []
    from primetime.maintenance import notifications  # imported late: it loads the clients for HTTP

    collector = phones.settings(topology)
    routes = notifications.routes_of(topology)
    purposes: dict[str, dict[str, object]] = {
        "to page someone": {"notify": routes.page or routes.has_webhook},
        "for phones and web pages": {
            "collector_certificate": phones.has_https(topology),
            "collector_origins": collector.origins,
            "collector_tokens": collector.checks_tokens,
        },
        "against loss": {
            "backup": "backup" in topology.all_groups(),
        },
        "to limit access": {"operators": topology.operators},
    }
    decided = {each.key for each in list_safeguards(topology) if each.state is not State.UNDECIDED}
    lines = []
    for purpose, keys in purposes.items():
        lacking = [key for key, value in keys.items() if not value and key not in decided]
        if lacking:
            lines.append(f"  {purpose}: {', '.join(lacking)}")
    if not lines:
        return []
    return [f"for a real show, {topology.name} still lacks ({page('run/first-show.md')}):", *lines]


def _list_access_exceptions(topology: Topology) -> list[str]:
    return [f"further access: {text}" for text in dict.fromkeys(_find_access_exceptions(topology))]


def _find_access_exceptions(topology: Topology) -> Iterator[str]:
    for node in host_groups.nodes_and_models(topology):
        groups = node.groups
        settings = topology.settings_on(node)
        for group, cls in settings_classes().items():
            if group in groups and cls.reaches_as:
                yield f"reaches_as of {label(group)} gives every account of its hosts the access of {cls.reaches_as}"
        if "hbase_thrift" in groups and (users := value("hbase_thrift", "users", settings)):
            yield f"hbase_thrift_users admits {', '.join(users)}"
        yield from (f"base_allow has the rule {rule}" for rule in value("base", "allow", settings))
