"""Imports modules of a package without running its `__init__.py`, which may import much that primetime does not use."""

from __future__ import annotations

import sys
from importlib.util import find_spec, module_from_spec
from typing import Any


def defer(package: str) -> None:
    """Run a package's `__init__.py` when one of its names is first used. Its modules must not need it."""
    if package in sys.modules or not (spec := find_spec(package)) or not (loader := spec.loader):
        return
    module = sys.modules[package] = module_from_spec(spec)

    def initialize(name: str) -> Any:
        del vars(module)["__getattr__"]
        loader.exec_module(module)
        return getattr(module, name)

    vars(module)["__getattr__"] = initialize
    if parent := package.rpartition(".")[0]:
        setattr(sys.modules[parent], package.removeprefix(f"{parent}."), module)
