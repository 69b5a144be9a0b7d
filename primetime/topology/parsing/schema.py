"""A JSON Schema of topology files, for editors. It is made from the declared keys and the settings of all roles."""

from __future__ import annotations

import json
import types
import typing
from dataclasses import MISSING, fields
from typing import Any

from primetime.rolespec.settings import accepts_any, settings_classes
from primetime.topology import providers
from primetime.topology.parsing import keys, validate_values, values

FILE = "inventories/topology.schema.json"
REFERENCE = "# yaml-language-server: $schema=topology.schema.json\n"
_TYPES = {int: "integer", float: "number", str: "string", bool: "boolean", dict: "object", type(None): "null"}


def schema() -> dict[str, Any]:
    """The schema. It checks single values, and accepts every valid topology."""
    families = {family: values.record(keys.keys_of(family), "").schema for family in providers.FAMILIES}
    return {
        "$schema": "http://json-schema.org/draft-07/schema#",
        "title": "primetime topology",
        "type": "object",
        "properties": {"provider": {"enum": list(providers.PROVIDERS)}},
        "allOf": [_for_providers(family) for family in families],
        "if": {"not": {"required": ["provider"]}},  # it is inherited
        "then": {"anyOf": [{"$ref": f"#/definitions/{family}"} for family in families]},
        "definitions": {**families, "role": {"enum": validate_values.choices()}, "settings": _settings()},
    }


def text() -> str:
    return json.dumps(schema(), indent=1, default=str) + "\n"


def _for_providers(family: str) -> dict[str, Any]:
    names = [name for name, row in providers.TABLE.items() if row.family == family]
    required = [key for key, value in keys.keys_of(family).items() if value.is_required]
    is_complete = {"if": {"required": ["extends"]}, "else": {"required": required}}
    return {
        "if": {"properties": {"provider": {"enum": names}}, "required": ["provider"]},
        "then": {"allOf": [{"$ref": f"#/definitions/{family}"}, is_complete]},
    }


def _settings() -> dict[str, Any]:
    properties = {}
    for group, cls in settings_classes().items():
        hints = typing.get_type_hints(cls)
        for field in fields(cls):
            default = {} if field.default is MISSING else {"default": field.default}
            properties[f"{group}_{field.name}"] = {"anyOf": [_of_type(hints[field.name]), {"type": "null"}], **default}
    patterns = {f"^{group}_": True for group in settings_classes() if accepts_any(group)}
    unchecked = {"patternProperties": patterns} if patterns else {}
    return {"type": "object", "properties": properties, **unchecked, "additionalProperties": False}


def _of_type(hint: Any) -> dict[str, Any]:
    origin, arguments = typing.get_origin(hint) or hint, typing.get_args(hint)
    if origin in (typing.Union, types.UnionType):
        return {"anyOf": [_of_type(argument) for argument in arguments]}
    if origin is typing.Literal:  # YAML 1.1 reads off and no as false
        return {"enum": [*arguments, *([False] if {"off", "no"} & set(arguments) else [])]}
    if origin in (tuple, list) and arguments:
        return {"type": "array", "items": _of_type(arguments[0])}
    return {"type": _TYPES[origin]} if origin in _TYPES else {}
