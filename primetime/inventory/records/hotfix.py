"""The topology that `--hotfix` applies: the file's, with the applied ones of the guarded values that it lacks."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from contextlib import suppress
from dataclasses import replace

import yaml

from primetime.core.errors import PrimetimeError
from primetime.core.parsing import yaml_text
from primetime.drivers.ssh.revoked_keys import fingerprint, keys_in
from primetime.inventory.records import review_wording
from primetime.inventory.records.contents import KEY, PART, SHOW, key_of, topology_values
from primetime.inventory.records.record_review import Review
from primetime.topology import Topology, as_running, parse
from primetime.topology.guarded_keys import GUARDED
from primetime.topology.parsing import yaml_source

_TAG = "tag:yaml.org,2002:"
_Parts = dict[str, yaml.Node]


def topology_of(review: Review) -> Topology:
    """The review's own topology if it lacks nothing guarded, or if the record has no text that fits."""
    own = review.topology
    if not (review.stored and review.stored.text and review.outdated):
        return own
    for names in _widening(review.outdated):
        with suppress(PrimetimeError):
            text = _with_values(own.text, review.stored.text, names)
            new = parse(text, own.file, with_groups=own.with_groups)
            kept = {name: getattr(own, name) for name in ("given", "project", "provider", "extends", "conflicts")}
            return as_running(replace(new, **kept, dropped_edits=_list_dropped_edits(review, text)))
    return own


def _widening(names: Collection[str]) -> Iterator[set[str]]:
    """The values, and for the case that they do not fit those of the file: their whole shows, polls and keys."""
    yield set(names)
    yield {PART.join(name.split(PART)[: 1 if name.startswith(SHOW) else 2]) for name in names}
    yield set(map(key_of, names))


def _list_dropped_edits(review: Review, text: str) -> tuple[str, ...]:
    own = review.checkout.values
    applied = topology_values(yaml_text.load(text))
    guarded = [name for name in own | applied if key_of(name) in GUARDED]
    replaced = [name for name in guarded if own.get(name) != applied.get(name)]
    wholes = {name.partition(PART)[0] for name in replaced if PART in name}
    edits = {name for name in replaced if review.is_own_edit(name)}
    named = [name for name in edits if name not in wholes or name not in own or name not in applied]
    without_parts = [name for name in named if PART not in name or name.partition(PART)[0] not in named]
    return tuple(sorted(review_wording.subject_of(review, name) for name in without_parts))


def _with_values(text: str, applied: str, names: Collection[str]) -> str:
    """A topology's text with these values from another one. Merges nodes, so that each stays as it was written."""
    own_root, applied_root = (yaml_source.source(each, "topology").root for each in (text, applied))
    own, others = _parts_of(own_root), _parts_of(applied_root)
    merged = {key: _merge_key(key, own.get(key), others.get(key), names) for key in own | others}
    return yaml_source.serialized(_mapping({key: node for key, node in merged.items() if node}))


def _merge_key(key: str, own: yaml.Node | None, applied: yaml.Node | None, names: Collection[str]) -> yaml.Node | None:
    if key in names:
        return applied
    if key not in map(key_of, names):
        return own
    if key == "shows":
        return _merge_shows(own, applied, names)
    if key == "operators":
        return _merge_operators(own, applied, names)
    return _merge(key, own, applied, names)


def _merge(name: str, own: yaml.Node | None, applied: yaml.Node | None, names: Collection[str]) -> yaml.Node | None:
    """None if the value is to be absent."""
    if name in names:
        return applied
    if not any(each.startswith(name + PART) for each in names):
        return own
    if not (isinstance(own, yaml.MappingNode) and isinstance(applied, yaml.MappingNode | None)):
        return applied  # the two are written in different forms
    own_parts, applied_parts = _parts_of(own), _parts_of(applied)
    merged = {}
    for key in own_parts | applied_parts:
        if node := _merge(f"{name}{PART}{key}", own_parts.get(key), applied_parts.get(key), names):
            merged[key] = node
    return _mapping(merged) if merged else None


def _merge_shows(own: yaml.Node | None, applied: yaml.Node | None, names: Collection[str]) -> yaml.Node:
    own_shows, applied_shows = _shows_of(own), _shows_of(applied)
    order = {**applied_shows, **own_shows}
    merged = (_merge(SHOW + name, own_shows.get(name), applied_shows.get(name), names) for name in order)
    return yaml.SequenceNode(f"{_TAG}seq", list(filter(None, merged)))


def _shows_of(node: yaml.Node | None) -> _Parts:
    return {_parts_of(show).get("name", show).value: show for show in (node.value if node else ())}


def _merge_operators(own: yaml.Node | None, applied: yaml.Node | None, names: Collection[str]) -> yaml.Node | None:
    """Key by key, so that a hotfix can revoke one key although it lacks a change of another."""
    kept = [(person, line) for person, line in _list_keys(own) if _name_key(line) not in names]
    taken = [(person, line) for person, line in _list_keys(applied) if _name_key(line) in names]
    people: _Parts = {}
    for person, line in (*kept, *taken):
        people.setdefault(person, yaml.SequenceNode(f"{_TAG}seq", [])).value.append(_text(line))
    return _mapping(people) if people else None


def _list_keys(operators: yaml.Node | None) -> Iterator[tuple[str, str]]:
    for person, keys in _parts_of(operators).items():
        for node in keys.value if isinstance(keys, yaml.SequenceNode) else [keys]:
            yield from ((person, line) for line in node.value.splitlines() if keys_in(line))


def _name_key(line: str) -> str:
    [key] = keys_in(line)
    return KEY + fingerprint(key)


def _parts_of(node: yaml.Node | None) -> _Parts:
    return {key.value: value for key, value in node.value} if isinstance(node, yaml.MappingNode) else {}


def _mapping(parts: _Parts) -> yaml.Node:
    return yaml.MappingNode(f"{_TAG}map", [(_text(key), value) for key, value in parts.items()])


def _text(value: str) -> yaml.Node:
    return yaml.ScalarNode(f"{_TAG}str", value)
