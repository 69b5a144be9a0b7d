"""Compares a topology's instance types and regions with botocore's lists.

AWS adds names after each release of botocore. So a name that can be a new one is only a warning, and no other command
asks these lists.
"""

import gzip
import json
import re
from collections.abc import Iterator
from functools import cache
from importlib.util import find_spec
from pathlib import Path
from typing import NamedTuple

from primetime.core.errors import Problem
from primetime.core.messages.suggestions import suggestion
from primetime.topology import backups
from primetime.topology.parsing.yaml_source import Source

_LARGE_SIZE = re.compile(r"[1-9]\d+xlarge|metal(-\d+xl)?")  # AWS adds such sizes to families that exist
_Path = tuple[str | int, ...]


class UnknownName(NamedTuple):
    problem: Problem
    may_be_new: bool


def find_unknown(source: Source) -> Iterator[UnknownName]:
    """`source` is a valid topology."""
    for path in _list_size_paths(source):
        if (name := source.text_at(*path)) not in _instance_types():
            yield _describe(source.at(*path), "instance type", name, _instance_types(), _may_be_new_type(name))
    for path in _list_region_paths(source):
        if (name := source.text_at(*path)) and name not in _regions():
            yield _describe(source.at(*path), "region", name, _regions(), _may_be_new_region(name))


def _describe(place: str, noun: str, name: str, known: frozenset[str], may_be_new: bool) -> UnknownName:
    problem = f"botocore knows no {noun} {name}, which may be new" if may_be_new else f"AWS has no {noun} {name}"
    return UnknownName(Problem(f"{place}: {problem}", suggestion(name, known)), may_be_new)


def _list_size_paths(source: Source) -> Iterator[_Path]:
    for name, group in source.data["groups"].items():
        path = ("groups", name, "size")
        if isinstance(group.get("size"), list):
            yield from ((*path, index) for index in range(len(group["size"])))
        elif "size" in group:
            yield path


def _list_region_paths(source: Source) -> Iterator[_Path]:
    """Another S3 server names its regions as it likes."""
    yield ("region",)
    yield from (("flows", name, "region") for name in source.data.get("flows") or ())
    backup = backups.declared_in(source.data)
    if "endpoint" not in backup:
        yield ("backup", "region")
    for index, place in enumerate(backup.get("earlier", ())):
        if "endpoint" not in place:
            yield ("backup", "earlier", index, "region")


def _may_be_new_type(name: str) -> bool:
    family, _, size = name.partition(".")
    is_new_family = not any(known.startswith(f"{family}.") for known in _instance_types())
    is_usual_size = any(known.endswith(f".{size}") for known in _instance_types())
    return bool(_LARGE_SIZE.fullmatch(size)) or (is_new_family and is_usual_size)


def _may_be_new_region(name: str) -> bool:
    """A new one may be in a new country, but has one of the usual directions."""
    return name.split("-")[-2] in {known.split("-")[-2] for known in _regions()}


@cache
def _instance_types() -> frozenset[str]:
    """Only this list is decoded, since the whole model of EC2 has five megabytes."""
    model = _data_folder() / "ec2/2016-11-15/service-2.json"
    text = model.read_bytes() if model.exists() else gzip.decompress(model.with_suffix(".json.gz").read_bytes())
    listed = re.search(rb'"InstanceType": ?\{\s*"type": ?"string",\s*"enum": ?(\[[^]]*\])', text)
    assert listed, "botocore's model of EC2 has changed its form"
    return frozenset(json.loads(listed[1]))


@cache
def _regions() -> frozenset[str]:
    partitions = json.loads((_data_folder() / "partitions.json").read_bytes())["partitions"]
    names = [name for partition in partitions for name in partition["regions"]]
    return frozenset(name for name in names if name[-1].isdigit())  # the others are like `aws-global`


def _data_folder() -> Path:
    """Found without importing botocore, which would take longer than the whole comparison."""
    spec = find_spec("botocore")
    assert spec and spec.origin
    return Path(spec.origin).with_name("data")
