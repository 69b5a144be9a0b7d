"""AWS's query protocol: converts plain values to parameters, and XML answers to plain values.

EC2 writes lists as `A.1`, other services as `A.member.1`. In answers, the elements of a list are `item` or `member`.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any
from xml.etree import ElementTree

Plain = Any  # None, str, list[Plain] or dict[str, Plain]
_ELEMENTS = {"item", "member"}
_TOKENS = {"nextToken": "NextToken", "NextToken": "NextToken", "NextMarker": "Marker", "Marker": "Marker"}


def parameters(values: Mapping[str, Any], member: str = "") -> dict[str, str]:
    """`{"A": [{"B": 1}]}` → `{"A.1.B": "1"}`, or `{"A.member.1.B": "1"}` with member "member". Skips None."""
    return dict(_flat(values, "", f"{member}." if member else ""))


def _flat(value: Any, name: str, member: str) -> Iterator[tuple[str, str]]:
    if isinstance(value, Mapping):
        for key, inner in value.items():
            yield from _flat(inner, f"{name}.{key}" if name else key, member)
    elif isinstance(value, Sequence) and not isinstance(value, str):
        for number, inner in enumerate(value, 1):
            yield from _flat(inner, f"{name}.{member}{number}", member)
    elif isinstance(value, bool):
        yield name, "true" if value else "false"
    elif value is not None:
        yield name, text_of(value)


def text_of(value: object) -> str:
    """A plain value as text. For an object that a driver has listed, its id or else its name. Raises TypeError."""
    if isinstance(value, int | float) or type(value).__str__ is not object.__str__:
        return str(value)
    if isinstance(identifier := getattr(value, "id", None) or getattr(value, "name", None), str):
        return identifier
    raise TypeError(f"a {type(value).__name__} cannot be sent to AWS: pass a text, a number, a list or a mapping")


def texts_of(values: Iterable[object]) -> list[str]:
    """`text_of` each value. TypeError for a single text, which AWS would not read as a list."""
    if isinstance(values, str):
        raise TypeError(f"expected a list: pass [{values!r}]")
    return [text_of(value) for value in values]


def tags(values: Mapping[str, str]) -> list[dict[str, str]]:
    """Tags in the format of most actions."""
    return [{"Key": key, "Value": value} for key, value in values.items()]


def tagged(resource: str, values: Mapping[str, str]) -> dict[str, Any]:
    """EC2's parameter for tags in a create call. EC2 refuses a specification without tags."""
    return {"TagSpecification": [{"ResourceType": resource, "Tag": tags(values)}] if values else []}


def untagged(plain: Plain, key: str = "Key", value: str = "Value") -> dict[str, str]:
    """Tags of an answer, as a mapping."""
    return {tag[key]: tag.get(value) or "" for tag in plain or []}


def local(element: ElementTree.Element) -> str:
    """An element's name without its namespace."""
    return element.tag.rpartition("}")[2]


def plain(element: ElementTree.Element) -> Plain:
    """An answer as text, lists and mappings. An empty element is None."""
    children = list(element)
    if not children:
        return (element.text or "").strip() or None
    if all(local(child) in _ELEMENTS for child in children):
        return [plain(child) for child in children]
    return {local(child): plain(child) for child in children}


def in_namespace(element: ElementTree.Element, namespace: str) -> ElementTree.Element:
    """Move all names to `namespace`: libcloud expects a certain one, but endpoints use several."""
    for inner in element.iter():
        inner.tag = f"{{{namespace}}}{local(inner)}" if namespace else local(inner)
    return element


def next_page(document: ElementTree.Element) -> dict[str, str]:
    """The parameter that requests the next page; empty on the last page."""
    for holder in (document, *document):
        for child in holder:
            if local(child) in _TOKENS and (child.text or "").strip():
                return {_TOKENS[local(child)]: str(child.text).strip()}
    return {}


def append_page(document: ElementTree.Element, page: ElementTree.Element) -> None:
    """Append a later page's list elements to the lists of `document`, and remove its token."""
    for holder, more in ((document, page), *zip(document, page, strict=False)):
        lists = {child.tag: child for child in holder}
        for child in more:
            elements = list(child)
            if local(child) not in _ELEMENTS and elements and all(local(e) in _ELEMENTS for e in elements):
                lists[child.tag].extend(elements) if child.tag in lists else holder.append(child)
        for child in [child for child in holder if local(child) in _TOKENS]:
            holder.remove(child)
