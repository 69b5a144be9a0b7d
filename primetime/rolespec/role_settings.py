"""The base class of a role's settings, with all possible declarations and their defaults."""

from __future__ import annotations

import sys
from collections.abc import Mapping
from dataclasses import Field
from typing import Any, ClassVar

from primetime.core.errors import Problem
from primetime.core.messages.suggestions import suggestion
from primetime.rolespec.endpoints import Endpoint
from primetime.rolespec.log_files import require_valid
from primetime.rolespec.secret import Secret

# A setting with one of these names would look like the declaration, without having its effect.
_NEVER_SETTINGS = ("data_dirs", "min_memory_mb", "max_hosts", "needs_if_several", "min_hosts")
_NO_FIELD = "remove its annotation to declare it, or give the setting another name"


class RoleSettings:
    """Subclasses are frozen dataclasses. Their fields are the role's settings; other attributes override those below.

    An unknown attribute is an error, unless its name is in capitals, which marks a constant of the role.
    """

    group: ClassVar[str]  # its inventory group: `redis`, `hdfs_namenode`
    services: ClassVar[tuple[str, ...]] = ()  # systemd units on its hosts
    packages: ClassVar[tuple[str, ...]] = ()  # names in Debian 12
    packages_on: ClassVar[Mapping[str, tuple[str, ...]]] = {}  # release → packages, if names differ there
    needs: ClassVar[tuple[str, ...]] = ()  # roles or groups that it depends on
    needs_on_host: ClassVar[tuple[str, ...]] = ()  # roles or groups that each of its hosts must also have
    secrets: ClassVar[tuple[Secret, ...]] = ()
    sysctls: ClassVar[Mapping[str, int]] = {}  # kernel settings of its hosts
    data_dirs: ClassVar[tuple[str, ...]] = ()  # data folders, which go on the persistent disk if there is one
    # patterns of derived or temporary files and folders. Any other file in its folders is an only copy
    replaceable_files: ClassVar[tuple[str, ...]] = ()
    log_files: ClassVar[Mapping[str, Mapping[str, Any]]] = {}  # for the log store, as in `logs_sender_files`
    heap_weight: ClassVar[int] = 0  # share of the host's memory, for a JVM
    reserved_mb: ClassVar[int] = 0  # memory that the host's JVMs cannot use
    # its system users that `Endpoint.users` names; they lose that access when the role is removed from their host
    firewall_users: ClassVar[tuple[str, ...]] = ()
    min_memory_mb: ClassVar[int] = 0  # minimum memory of the host
    quorum: ClassVar[bool] = False  # an even number of hosts adds no safety
    single: ClassVar[bool] = False  # at most one host
    max_hosts: ClassVar[int] = 0  # maximum number of hosts; 0: unlimited
    needs_if_several: ClassVar[str] = ""  # a group that it depends on if it has several hosts
    min_hosts: ClassVar[int] = 1  # minimum number of running hosts
    watches: ClassVar[str] = ""  # runs on all hosts of this group, without being in a topology,
    watched_for: ClassVar[str] = "monitoring"  # if this group has a host, or for a setting: `warehouse_engine: spark`
    reaches_as: ClassVar[str] = ""  # may also connect to ports that are open to this group
    needed_for_votes: ClassVar[bool] = True  # if not, its outage raises a ticket instead of a page
    probe: ClassVar[str] = ""  # what `status` and `converge` send to its first endpoint: an HTTP path, or other text

    validated_with: ClassVar[tuple[str, ...]] = ()  # other roles on its host in `validate`, besides those in `needs`
    validate_memory_mb: ClassVar[int] = 0  # memory of that host; 0: 256 MiB and what the other roles need
    validate_settings: ClassVar[Mapping[str, Any]] = {}  # settings of that host, as in a topology
    validate_secrets: ClassVar[Mapping[str, str]] = {}  # example values of secrets that are not generated
    stays_after_removal: ClassVar[tuple[str, ...]] = ()  # patterns of files that `validate` accepts after its removal

    __dataclass_fields__: ClassVar[dict[str, Field[Any]]]

    def exposes(self) -> list[Endpoint]:
        """Its ports."""
        return []

    @staticmethod
    def judge_probe(answer: str) -> str:
        """The problem that an answer to `probe` shows. By default, any answer is good."""
        return ""

    def closed_ports(self) -> tuple[int, ...]:
        """TCP ports on which it may listen on every address, and which the firewall keeps closed."""
        return ()

    def __init_subclass__(cls, **more: Any) -> None:
        super().__init_subclass__(**more)
        for name, value in list(vars(cls).items()):  # Python 3.14 adds an entry when annotations are read
            is_field = _is_annotated(cls, name)
            if is_field and name in _NEVER_SETTINGS:
                raise TypeError(Problem(f"{cls.__name__}.{name} is both a setting and a declaration", _NO_FIELD))
            is_constant = not (is_field or name.startswith("_") or name.isupper() or callable(value))
            if is_constant and not isinstance(value, property | classmethod | staticmethod) and name not in _DECLARED:
                names = sorted(_DECLARED)
                hint = suggestion(name, names) or f"choose from {', '.join(names)}"
                raise TypeError(Problem(f"{cls.__module__}.{cls.__name__} declares {name}, which is unknown", hint))
        if (
            "log_files" in vars(cls)
            and not _is_annotated(cls, "log_files")
            and not hasattr(vars(cls)["log_files"], "__get__")
        ):
            require_valid(cls.log_files, f"log_files of {cls.__name__}")


def _is_annotated(cls: type, name: str) -> bool:
    """Whether an attribute is a field: annotated, and not with ClassVar.

    Annotations are read as text, since evaluating those of all roles would take longer than importing them.
    """
    for base in cls.__mro__:
        if name in (annotations := _own_annotations(base)):
            return "ClassVar" not in str(annotations[name])
    return False


def _own_annotations(cls: type) -> Mapping[str, Any]:
    if sys.version_info >= (3, 14):
        import annotationlib

        return annotationlib.get_annotations(cls, format=annotationlib.Format.FORWARDREF)
    return dict(vars(cls).get("__annotations__", {}))


_DECLARED = {name for name in RoleSettings.__annotations__ if not name.startswith("_")}
