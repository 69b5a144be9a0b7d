"""`extends: NAME`: a topology that differs from another one in its folder by a few lines.

Files are merged as YAML nodes, so that a message can name the file and the line of each value.
"""

from __future__ import annotations

import operator
import re
from collections.abc import Callable, Iterator, Sequence
from functools import partial, reduce
from pathlib import Path
from typing import Any

import yaml

from primetime.core.errors import Problem, UsageError, joined
from primetime.core.messages.suggestions import suggestion
from primetime.core.parsing import inputs, yaml_text
from primetime.topology import app_names, flows, providers
from primetime.topology.parsing import hosts_from, local_shape, shared_roles, yaml_source
from primetime.topology.parsing.values import NONE
from primetime.topology.parsing.yaml_source import Source

KEY = "extends"
# Keys that two clusters must not share by accident, with the reasons.
_NOT_INHERITED = {
    "name": "both would be the same cluster",
    "dns": "this cluster would take over the other one's DNS record",
    "flows": "this cluster would use the other one's streams",
}
# Path → its effect if it is only inherited, and a value that has none.
_STATED_AGAIN = {
    ("shows",): ("both clusters would grow at the same time, and compete for one quota", "shows: [drill]"),
    ("notify",): ("its alerts would reach the same people", "notify: none"),
    ("settings", "collector_names"): ("its checks and certificates would be for those names", "collector_names: []"),
}
_PARKED = "parked"  # the state of one cluster, so it applies only to the file that has it
_NULL = "tag:yaml.org,2002:null"


def source(text: str, where: str, children: tuple[Path, ...] = ()) -> Source:
    """The content of a topology file, with what it inherits. Raises UsageError."""
    own = yaml_source.source(text, where, named=bool(children))
    if not isinstance(own.data, dict) or KEY not in own.data:
        return own if children else shared_roles.expanded(own)
    path = _base_file(own, children)
    base = source(yaml_source.read(path), str(path), (*children, Path(where)))
    if not isinstance(base.data, dict):
        raise UsageError(f"{own.at(KEY)}: {path} is not a topology", hint="name another file")
    assert isinstance(base.root, yaml.MappingNode) and isinstance(own.root, yaml.MappingNode)
    root = _extended(base.root, own.root, lambda: _read_if_any(hosts_from.file_of(path)))
    dropped = (KEY, _PARKED) if own.data.get(_PARKED) is None else (KEY,)
    root.value = [pair for pair in root.value if pair[0].value not in dropped]
    merged = Source(where, yaml_text.construct(root), root, (base, *base.bases))
    namesakes = [other for other in base.bases if other.data.get("name") == merged.data.get("name")]
    problems = [problem for other in (base, *namesakes) for problem in _shared(own, merged, other)]
    if problems:
        raise UsageError(joined(problems))
    return merged if children else shared_roles.expanded(merged)


def conflicts(merged: Source) -> Iterator[Problem]:
    """Everything that belongs to an extended topology. The file loads, so that a running cluster can be operated."""
    for base in merged.bases:
        yield from _shared(merged, merged, base)
        yield from _shared_streams(merged, base)
    if merged.bases:
        yield from _inherited_by_accident(merged)
        yield from _names_in_variables(merged)


def blame(merged: Source, problems: Sequence[Problem], of_base: Callable[[Source], Sequence[Problem]]) -> list[Problem]:
    """The problems, of which those that only this file has with an inherited line begin with this file's name.

    Otherwise the obvious repair would be an edit of the valid file, which may be production's.
    """
    if all(problem.message.startswith(f"{merged.where}:") for problem in problems):
        return list(problems)
    base = merged.bases[0]
    own_or_shared = {*of_base(base), *(each for each in problems if each.message.startswith(f"{merged.where}:"))}
    caused = [problem for problem in problems if problem not in own_or_shared]
    others = [problem for problem in problems if problem in own_or_shared]
    theirs, ours = (providers.row_of(each.data.get("provider")).family for each in (base, merged))
    if caused and theirs != ours != providers.LOCAL and "provider" in base.data:
        problem = f"{merged.at('provider')}: this file extends {base.where}, whose keys are for another provider"
        return [Problem(problem, f"remove {KEY}: only local hosts can take another provider's shape"), *others]
    at = f"{merged.where}:1:1"
    return [*others, *(Problem(f"{at}: what this file inherits does not fit it: {each}") for each in caused)]


def text_of(path: Path) -> str:
    """The text of a topology file that needs no other file: its own text, unless it extends one."""
    text = yaml_source.read(path)
    return self_contained(text, source(text, str(path))) if KEY in text else text


def self_contained(text: str, merged: Source) -> str:
    """`text_of` for a file that has been read."""
    return yaml_source.serialized(merged.root) if merged.root and merged.bases else text


def read_data(name: str, read: Callable[[str], str]) -> Any:
    """The unchecked data of a file with what it inherits, as in an old commit. `read` returns "" for a missing file."""
    texts, roots, names = [read(name)], [], []
    while texts[-1] not in texts[:-1] and isinstance(root := yaml_text.compose(texts[-1]), yaml.MappingNode):
        yaml_text.construct(root)  # resolves `<<` in the nodes
        roots.append(root)
        base = next((re.sub(r"\.ya?ml$", "", value.value) for key, value in root.value if key.value == KEY), "")
        names.append(base)
        texts.append(base and (read(f"{base}.yml") or read(f"{base}.yaml")))
    merged = roots[-1] if roots else None
    for own, base in reversed(list(zip(roots[:-1], names, strict=False))):
        assert merged
        merged = _extended(merged, own, partial(read, hosts_from.file_of(Path(f"{base}.yml")).name))
    data = yaml_text.construct(merged) or {}
    if roots and all(key.value != _PARKED or value.tag == _NULL for key, value in roots[0].value):
        data.pop(_PARKED, None)
    return {key: value for key, value in data.items() if key != KEY}


def differences(first: Any, second: Any, key: str = "") -> Iterator[tuple[str, Any, Any]]:
    """(key with dots, first value, second value) wherever the data of two files differ. None is a missing key."""
    if isinstance(first, dict) and isinstance(second, dict):
        for name in {**first, **second}:
            yield from differences(first.get(name), second.get(name), f"{key}.{name}" if key else name)
    elif first != second:
        yield key, first, second


def _base_file(own: Source, children: tuple[Path, ...]) -> Path:
    """It is in the same folder, so that relative paths in both files mean the same."""
    name, file = own.data[KEY], Path(own.where)
    others = {path.stem: path for pattern in ("*.yaml", "*.yml") for path in sorted(file.parent.glob(pattern))}
    path = others.get(re.sub(r"\.ya?ml$", "", name)) if isinstance(name, str) else None
    if path is None:
        hint = suggestion(str(name), others) or "write the name of a file in the same folder, such as production"
        raise UsageError(f"{own.at(KEY)}: no topology {name} is beside this file", hint=hint)
    if path.name in {each.name for each in (*children, file)}:
        raise UsageError(f"{own.at(KEY)}: {path.name} would extend itself", hint=f"remove {KEY} from one file")
    return path


def _shared(own: Source, merged: Source, base: Source) -> Iterator[Problem]:
    for key, reason in _NOT_INHERITED.items():
        if base.data.get(key) and merged.data.get(key) == base.data[key]:
            hint = "write another name" if key == "name" else f"write another value, or {key}: null for none"
            yield Problem(f"{own.at(key if key in own.data else KEY)}: {key} is as in {base.where}, so {reason}", hint)


def _inherited_by_accident(merged: Source) -> Iterator[Problem]:
    """A standby cluster may need the same values, and then writes them in its own file."""
    base = merged.bases[0]
    for path, (effect, instead) in _STATED_AGAIN.items():
        node = _find_node(merged.root, path)
        if node is None or node is not _find_node(base.root, path):
            continue
        value = reduce(operator.getitem, path, merged.data)
        if path == ("shows",):
            is_harmful = merged.data["provider"] == "ec2" and any(isinstance(show, dict) for show in value)
        else:
            is_harmful = bool(value) and value != NONE
        if is_harmful:
            problem = f"{merged.where} inherits {path[-1]} from {base.where}, so {effect}"
            yield Problem(problem, f"write its own {path[-1]}, such as {instead}")


def _names_in_variables(merged: Source) -> Iterator[Problem]:
    """A local copy of an app must not send its votes to the real cluster."""
    base = merged.bases[0]
    variables = _find_node(merged.root, ("app", "env"))
    if not (local_shape.is_needed(base.root, merged.root) and isinstance(variables, yaml.MappingNode)):
        return
    of_collectors = (base.data.get("settings") or {}).get("collector_names") or ()
    names = [base.data.get("dns"), *of_collectors, *app_names.declared_names(base.data)]
    for key, value in variables.value:
        is_inherited = value is _find_node(base.root, ("app", "env", key.value))
        if is_inherited and any(name and str(name) in value.value for name in names):
            problem = f"{merged.where} inherits {key.value} from {base.where}, so its app would use {value.value}"
            yield Problem(problem, f"write its own value, as in app: {{env: {{{key.value}: VALUE}}}}")


def _find_node(node: yaml.Node | None, path: tuple[str, ...]) -> yaml.Node | None:
    return reduce(shared_roles.value_of, path, node)


def _shared_streams(merged: Source, base: Source) -> Iterator[Problem]:
    """Flows that write to a stream which the other topology writes or reads."""
    taken = {*flows.streams(base.data, "sink").values(), *flows.streams(base.data, "source").values()}
    for name, (region, stream) in flows.streams(merged.data, "sink").items():
        if (region, stream) in taken:
            problem = f"{merged.where}: flow {name} would write to the stream {stream} of {base.where}"
            yield Problem(problem, f"give it another sink, or remove it with {name}: null under flows")


def _extended(base: yaml.MappingNode, own: yaml.MappingNode, known_hosts: Callable[[], str]) -> yaml.MappingNode:
    if local_shape.is_needed(base, own):
        return local_shape.extend(base, own, _merged, known_hosts())
    return _merged(base, own)


def _read_if_any(path: Path) -> str:
    return inputs.read_bytes(path, "the list of servers").decode(errors="replace") if path.is_file() else ""


def _merged(base: yaml.MappingNode, own: yaml.MappingNode) -> yaml.MappingNode:
    """Mappings are merged key by key, `null` removes a key, and any other value replaces the inherited one."""
    pairs = {key.value: (key, value) for key, value in base.value}
    for key, value in {key.value: (key, value) for key, value in own.value}.values():  # the last of `<<` counts
        _, inherited = pairs.get(key.value, (None, None))
        if isinstance(inherited, yaml.MappingNode) and isinstance(value, yaml.MappingNode):
            pairs[key.value] = key, _merged(inherited, value)
        elif value.tag == _NULL and inherited and inherited.tag != _NULL:
            del pairs[key.value]
        else:
            pairs[key.value] = key, value
    return yaml.MappingNode(own.tag, list(pairs.values()), own.start_mark, own.end_mark)
