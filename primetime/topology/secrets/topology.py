"""Finds which secrets a topology needs and where they are stored, and generates missing ones."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace
from datetime import datetime
from functools import partial
from typing import TYPE_CHECKING, Any

from primetime.core.errors import PrimetimeError, Problem, UsageError, joined
from primetime.core.messages.suggestions import suggestion
from primetime.core.paths import home
from primetime.rolespec import used_secrets
from primetime.rolespec.built_in import is_built_in
from primetime.rolespec.secret import Secret
from primetime.rolespec.settings import from_data, settings_classes
from primetime.topology import Topology, app, app_entrance, cloud_of, inventory_groups
from primetime.topology.abilities import Ability
from primetime.topology.secrets.keys import Key
from primetime.topology.secrets.store import Store
from primetime.topology.secrets.value import Value

if TYPE_CHECKING:
    from primetime.topology.secrets.on_servers import ServerStore
    from primetime.topology.secrets.parameters import ParameterStore

_TO_DECLARE = 'to declare one, write this_host.secret("ROLE_key") in a role of this topology, with the name in quotes'


def store(topology: Topology) -> Store | ParameterStore | ServerStore:
    """The store of a topology's secrets: SecureString parameters on EC2, its servers, or a file in PRIMETIME_HOME."""
    if topology.can(Ability.KEEP_STATE):
        from primetime.topology.secrets.parameters import (
            ParameterStore,  # imported late: other topologies need nothing of AWS
        )

        return ParameterStore(topology.name, topology.region, cloud_of(topology).tags)
    file = Store(home() / "secrets" / f"{topology.name}.secrets", Key(home() / "keys" / f"{topology.name}.key"))
    if topology.servers:
        from primetime.topology.secrets.on_servers import ServerStore  # imported late: slow

        return ServerStore(file, topology.servers.site, partial(key_holders, topology))
    return file


def key_holders(topology: Topology) -> list[str]:
    """The servers that keep the key of the secrets: those without a public port or an app, or else all."""

    def is_public(group: str) -> bool:
        cls = settings_classes().get(group)
        endpoints = from_data(cls, topology.settings).exposes() if cls else ()
        return group == app.ROLE or any("public" in endpoint.open_to for endpoint in endpoints)

    public = set(filter(is_public, topology.all_groups()))
    private = [node for node in topology.nodes if public.isdisjoint(node.groups)]
    return [node.name for node in private or topology.nodes]


def declared(topology: Topology) -> dict[str, tuple[str, Secret]]:
    """Name → (owner, secret) of every secret that the topology's roles and its app declare."""
    groups = topology.all_groups()
    for each in topology.instance_groups:
        groups += [group for group in inventory_groups(list(each.roles)) if group not in groups]
    of_app = topology.app.declared_secrets() if topology.app else []
    secrets = {}
    for group in groups:
        if group not in settings_classes():
            continue
        for secret in (*settings_classes()[group].secrets, *_named_by_settings(group, topology)):
            if _is_needed(secret, group, topology):
                secrets[secret.name] = (group, secret)
    secrets |= _shared_with_app(topology)
    for secret in of_app:
        secrets[secret.name] = (app.ROLE, secret)
    return secrets | {name: found for name, found in _used_by_own_roles(groups).items() if name not in secrets}


def _used_by_own_roles(groups: list[str]) -> dict[str, tuple[str, Secret]]:
    """The first group that reads such a secret owns it, and the others are its readers."""
    used: dict[str, tuple[str, Secret]] = {}
    for group in groups:
        for secret in used_secrets.of_role(group.partition("_")[0]):
            owner, known = used.setdefault(secret.name, (group, secret))
            if owner != group:
                used[secret.name] = (owner, replace(known, readers=(*known.readers, group)))
    return used


def _named_by_settings(group: str, topology: Topology) -> tuple[Secret, ...]:
    """The secrets of a team's own logins and channels."""
    if group not in ("monitoring", "warehouse"):
        return ()
    settings: Any = from_data(settings_classes()[group], topology.settings)
    return tuple(settings.named_secrets())


def _shared_with_app(topology: Topology) -> dict[str, tuple[str, Secret]]:
    """Secrets of roles that the app's hosts read. They exist even while their role does not need them."""
    readers = dict.fromkeys(topology.app.cluster_secrets if topology.app else (), app.ROLE)
    is_given = topology.settings.get("collector_certificate") == "given"
    if is_given and app_entrance.certified_names(topology):
        readers["collector_certificate"] = "app_web"
        if topology.settings.get("collector_acme_eab"):
            readers.setdefault("collector_acme_eab", "collector_renewer")  # for a topology without collectors
    shared = {}
    for group, cls in settings_classes().items():
        for secret in cls.secrets:
            if secret.name in readers:
                all_readers = (*secret.readers, readers[secret.name])
                shared[secret.name] = (group, replace(secret, readers=all_readers))
    return shared


def _is_needed(secret: Secret, group: str, topology: Topology) -> bool:
    if not secret.when:
        return True
    return bool(getattr(from_data(settings_classes()[group], topology.settings), secret.when))


def readable(topology: Topology, groups: Collection[str]) -> list[str]:
    """Secrets that hosts in these groups need: those of their roles, and those that list them as readers."""
    return [
        name
        for name, (owner, secret) in declared(topology).items()
        if (owner in groups and not secret.only_readers) or set(secret.readers) & set(groups)
    ]


def since(topology: Topology, groups: Collection[str]) -> dict[str, datetime]:
    """Secrets that hosts in these groups need, with the time when each was set."""
    kept = store(topology)
    dates = {name: kept.since(name) for name in readable(topology, groups)}
    return {name: date for name, date in sorted(dates.items()) if date is not None}


def missing(topology: Topology) -> list[str]:
    """Declared secrets that are not set."""
    wanted = declared(topology)
    return sorted(wanted.keys() - store(topology).entries().keys()) if wanted else []


def make_missing(topology: Topology) -> list[str]:
    """Generate missing secrets; returns their names. Secrets from external sources are not generated."""
    wanted = declared(topology)
    values = {name: wanted[name][1].make() for name in missing(topology) if wanted[name][1].random_bytes}
    return store(topology).set(values, replace=False) if values else []


def forget(topology: Topology) -> None:
    """Delete all secrets of a topology and their key. For temporary hosts."""
    kept = store(topology)
    assert isinstance(kept, Store)
    kept.remove()


def check(topology: Topology) -> None:
    """PrimetimeError that names each missing secret and the command that sets it."""
    wanted = declared(topology)
    sentences = []
    for name in missing(topology):
        group, secret = wanted[name]
        command = f"set it with {topology.command('secret', 'set', name)}"
        if secret.random_bytes:
            command = f"generate it with {topology.command('up', '--yes')}, or {command}"
        sentences.append(
            Problem(
                f"Secret {name} of {topology.name} ({group}: {secret.purpose}) is missing in {store(topology).file}",
                command,
            )
        )
    if sentences:
        raise PrimetimeError(joined(sentences))


def value(topology: Topology, name: str) -> Value:
    """The value of a secret. PrimetimeError if it is not set."""
    value = store(topology).get(require_declared(topology, name))
    if value is None:
        if not topology.can(Ability.KEEP_STATE):  # machines on EC2 may not list secrets
            check(topology)
        raise PrimetimeError(
            f"Secret {name} of {topology.name} is not set",
            hint=f"{topology.command('secret', 'list')} shows which secrets are set",
        )
    return value


def require_declared(topology: Topology, name: str) -> str:
    """`name`, if the topology declares such a secret. UsageError otherwise."""
    wanted = declared(topology)
    if name not in wanted:
        hint = suggestion(name, wanted) or f"choose one of {', '.join(wanted) or 'none'}"
        has_own_roles = not all(map(is_built_in, topology.all_groups()))
        raise UsageError(f"{topology.name} has no secret {name} ({hint})", _TO_DECLARE if has_own_roles else "")
    return name
