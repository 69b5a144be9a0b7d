"""The hosts on which roles are validated."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from primetime.core.errors import UsageError
from primetime.core.messages.suggestions import suggestion
from primetime.core.paths import PACKAGE, REPO, role_files
from primetime.rolespec import RoleSettings, role_folders, used_secrets
from primetime.rolespec.built_in import BUILT_IN, is_built_in
from primetime.rolespec.dependencies import daemons, has_no_service, label, needs
from primetime.rolespec.dependencies import role as role_of
from primetime.rolespec.settings import settings_classes

OWN_MB = 256  # for a role that declares no size
REFERENCE = "reference-host"  # the group of the host that never had the role; no role has a dash in its name

BUILT_IN_ROLES = tuple(role for role in BUILT_IN if (REPO / "roles" / role / "settings.py").exists())  # no libraries

# Validated only on request. Jenkins downloads packages from third parties, which not every site can reach, and backup
# needs another whole store.
WHEN_NAMED = ("jenkins", "backup")


@dataclass(frozen=True)
class Host:
    """The test host of a role. `stays` are patterns of files that may be left after the removal of its roles."""

    roles: tuple[str, ...]
    memory_mb: int
    settings: Mapping[str, Any] = field(default_factory=dict)
    secrets: Mapping[str, str] = field(default_factory=dict)
    stays: tuple[str, ...] = ()

    @property
    def has_app(self) -> bool:
        return any(role.startswith("app/") for role in self.roles)


def own_roles() -> list[str]:
    """The roles of the project."""
    declared = [role for role in role_files("settings.py") if role not in BUILT_IN]
    return sorted([*declared, *role_folders.without_settings()])


def all_roles() -> list[str]:
    """The built-in roles, then those of the project."""
    return [*BUILT_IN_ROLES, *own_roles()]


def host_of(role: str) -> Host:
    """The test host of a role. Raises UsageError if a role of the project declares one that cannot exist."""
    if role in BUILT_IN:
        return _built_in_host(role)
    groups = _groups_with(role)
    roles = dict.fromkeys(role_of(group) for group in groups)
    classes = [cls for name in roles for cls in _classes(name)]
    needed_mb = sum(_memory_beside_others_mb(name) for name in roles if name != "base")
    declared_mb = max((cls.validate_memory_mb for cls in _classes(role)), default=0)
    return Host(
        tuple(label(group) for group in groups if not settings_classes()[group].watches),
        declared_mb or max(needed_mb, *(settings_classes()[group].min_memory_mb for group in groups)),
        {key: value for cls in reversed(classes) for key, value in cls.validate_settings.items()},
        _example_secrets(roles, classes),
        tuple(pattern for cls in classes for pattern in cls.stays_after_removal),
    )


def _example_secrets(roles: Iterable[str], classes: list[type[RoleSettings]]) -> dict[str, str]:
    """The values that the roles declare, and made-up ones for the secrets that they only read."""
    names = [secret.name for role in roles for secret in used_secrets.of_role(role)]
    examples = {name: f"example-value-of-{name}" for name in names}
    for cls in reversed(classes):
        examples |= cls.validate_secrets
    return examples


def _memory_beside_others_mb(role: str) -> int:
    return host_of(role).memory_mb if role in BUILT_IN else OWN_MB


def _built_in_host(role: str) -> Host:
    """Built-in roles start without those that they need. If one names some of its own groups, it gets only those."""
    classes = _classes(role)
    companions = [name for cls in classes for name in cls.validated_with]
    groups = [group for name in companions for group in _named(name, role)]
    if role not in map(role_of, groups):
        groups += daemons(role)
    return Host(
        tuple(map(label, groups)),
        max(cls.validate_memory_mb for cls in classes) or OWN_MB,
        {key: value for cls in classes for key, value in cls.validate_settings.items()},
        {key: value for cls in classes for key, value in cls.validate_secrets.items()},
    )


def _classes(role: str) -> list[type[RoleSettings]]:
    return [cls for group, cls in settings_classes().items() if role_of(group) == role]


def _groups_with(role: str) -> list[str]:
    """The groups of a role with those that they need, watch or are validated with."""
    waiting = [cls.group for cls in _classes(role) if cls.services or has_no_service(cls.group)]
    if not waiting:
        raise UsageError(
            f"roles/{role}/settings.py: no host can have this role",
            hint=f'declare a class with group = "{role}", and write roles/{role}/deploy.py',
        )
    groups: list[str] = []
    while waiting:
        group = waiting.pop(0)
        if group in groups:
            continue
        groups.append(group)
        cls = settings_classes()[group]
        waiting += needs(group)
        waiting += [*daemons(cls.watches), *daemons(cls.watched_for)] if cls.watches else []
        if not is_built_in(group):
            waiting += [other for name in cls.validated_with for other in _named(name, role_of(group))]
    return groups


def _named(name: str, declared_by: str) -> list[str]:
    group = name.replace("/", "_")
    groups = [group] if group in daemons(group) else daemons(group)
    if groups:
        return groups
    known = [label(group) for group in settings_classes() if daemons(group)]
    raise UsageError(
        f"roles/{declared_by}/settings.py: validated_with has {name}, which is no role",
        hint=suggestion(name, known) or f"choose from {', '.join(known)}",
    )


def topology(role: str, release: str, name: str) -> dict[str, Any]:
    """Content of a topology file with one host, ROLE-1."""
    host = host_of(role)
    source = str(PACKAGE / "agents/standalone/app/sample")
    app: dict[str, Any] = {"app": {"name": "sample", "source": source, "watch": "1s", "drain_within": "1s"}}
    app["app"] |= {"queues": {"jobs": None}, "buckets": ["pictures"]}
    return {
        **_head(release, name),
        **(app if host.has_app else {}),
        **({"backup": {"to": "s3://example/backups", "every": "1d"}} if role == "backup" else {}),
        "groups": {role: {"roles": list(host.roles), "count": 1, "memory_mb": host.memory_mb}},
        "settings": {"hdfs_replication": 1, **host.settings},
    }


def topology_without(role: str, release: str, name: str) -> dict[str, Any]:
    """The same host without its roles, and a second host that never had them."""
    group = {"roles": ["base"], "count": 1, "memory_mb": host_of(role).memory_mb}
    return {**_head(release, name), "groups": {role: group, REFERENCE: {**group, "roles": ["base"]}}}


def _head(release: str, name: str) -> dict[str, Any]:
    return {"name": name, "provider": "nspawn", "image": release, "shows": ["rehearsal"], "partial": True}
