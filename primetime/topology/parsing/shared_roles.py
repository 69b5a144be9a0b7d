"""The key `roles` at the top of a topology, whose roles every group gets after its own."""

from __future__ import annotations

from dataclasses import replace

import yaml

from primetime.core.parsing import yaml_text
from primetime.topology.parsing.yaml_source import Source

KEY = "roles"
_LIST = "tag:yaml.org,2002:seq"


def expanded(source: Source) -> Source:
    """The file as if each group listed these roles. They keep their position, for messages."""
    root = source.root
    shared, groups = value_of(root, KEY), value_of(root, "groups")
    if not (isinstance(shared, yaml.SequenceNode) and isinstance(groups, yaml.MappingNode)):
        return source
    assert isinstance(root, yaml.MappingNode)
    pairs = [(name, _with_roles(group, shared)) for name, group in groups.value]
    root = _with_value(root, "groups", yaml.MappingNode(groups.tag, pairs, groups.start_mark, groups.end_mark))
    return replace(source, data=yaml_text.construct(root), root=root)


def _with_roles(group: yaml.Node, shared: yaml.SequenceNode) -> yaml.Node:
    """A copy, since other groups may be aliases of it. An invalid group stays as it is."""
    if not isinstance(group, yaml.MappingNode):
        return group
    own = value_of(group, KEY) or yaml.SequenceNode(_LIST, [], shared.start_mark, shared.end_mark)
    if not isinstance(own, yaml.SequenceNode):
        return group
    listed = [role.value for role in own.value]
    added = [role for role in shared.value if role.value not in listed]
    return _with_value(group, KEY, yaml.SequenceNode(_LIST, [*own.value, *added], own.start_mark, own.end_mark))


def value_of(mapping: yaml.Node | None, name: str) -> yaml.Node | None:
    """The last match counts, because merged keys come first."""
    pairs = mapping.value if isinstance(mapping, yaml.MappingNode) else []
    return next((value for key, value in reversed(pairs) if key.value == name), None)


def _with_value(mapping: yaml.MappingNode, name: str, new: yaml.Node) -> yaml.MappingNode:
    pairs = [(key, new if key.value == name else value) for key, value in mapping.value]
    if not value_of(mapping, name):
        pairs.append((yaml.ScalarNode("tag:yaml.org,2002:str", name, new.start_mark, new.end_mark), new))
    return yaml.MappingNode(mapping.tag, pairs, mapping.start_mark, mapping.end_mark)
