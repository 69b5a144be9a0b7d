"""docs/settings.md: the fields of each role's settings."""

import json
from collections.abc import Iterator
from dataclasses import Field, fields
from fnmatch import fnmatch
from typing import Any, get_type_hints

from primetime.rolespec import RoleSettings
from primetime.rolespec.dependencies import label
from primetime.rolespec.setting_values import name_type
from primetime.rolespec.settings import settings_classes
from tests.support.docs.reference.markup import comments, prose, table

HEAD = ("setting", "default", "meaning")
SHOWN_BY_DEFAULT = (
    "a whole number",
    "a number",
    "true or false",
    "text",
    "a list, each text",
    "a list, each a whole number",
)
# Patterns for the settings that tune primetime's own programs.
TUNING = (
    *("collector_commit_*", "collector_segment_*", "collector_handshake_wait_ms"),
    *("shipper_*_lanes", "shipper_*_batch_events", "shipper_*_linger_s", "shipper_poll_*"),
    *("shipper_*_waits_s", "shipper_*_share", "shipper_*_rest_s"),
    *("collector_nice", "shipper_*nice", "stream_nice"),
    *("collector_cpu_weight", "shipper_cpu_weight", "stream_cpu_weight"),
    *("logs_sender_batch_kb", "logs_sender_wait_ms"),
)
ABOUT_TUNING = """\
These settings tune the batches, pauses and priorities of primetime's own programs. You need none of them to run a show.
If you change one, [rehearse](test/load.md) your burst again."""


def blocks() -> Iterator[str]:
    tuning = []
    for group, cls in sorted(settings_classes().items()):
        rows = []
        for field in fields(cls):
            is_tuning = any(fnmatch(f"{group}_{field.name}", pattern) for pattern in TUNING)
            (tuning if is_tuning else rows).append(_row(cls, field))
        if rows:
            yield f"## {label(group)}"
            yield table(HEAD, rows)
    yield "## Tuning"
    yield ABOUT_TUNING
    yield table(HEAD, tuning)


def _row(cls: type[RoleSettings], field: Field[Any]) -> tuple[str, ...]:
    kind = name_type(get_type_hints(cls)[field.name]).replace("one of ,", 'one of "",')  # as error messages name it
    if "like" in field.metadata:
        kind = kind.replace("text", field.metadata["like"].partition(" like ")[0].rstrip(","))
    default = json.dumps(getattr(cls(), field.name), ensure_ascii=False)
    meaning = comments(cls)[field.name]
    return (
        f"`{cls.group}_{field.name}`",
        f"that of `{field.metadata['follows']}`" if "follows" in field.metadata else f"`{default}`",
        prose(meaning if kind in SHOWN_BY_DEFAULT or not meaning else f"{meaning} ({kind})"),
    )
