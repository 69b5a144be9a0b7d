"""Caches compiled Jinja templates: a converge renders fifty, and compiling takes longer than rendering."""

from __future__ import annotations

from contextlib import suppress
from hashlib import sha256
from typing import Any

from jinja2 import Environment, FileSystemBytecodeCache

from primetime.core.paths import cache


class CompiledTemplates(Environment):
    """An environment that keeps what it compiles, also templates without a name."""

    def compile(self, source: Any, name: Any = None, filename: Any = None, *others: Any, **named: Any) -> Any:
        if others or named or not isinstance(source, str):
            return super().compile(source, name, filename, *others, **named)
        folder = cache() / "templates"
        with suppress(OSError):
            folder.mkdir(parents=True, exist_ok=True)
        kept = FileSystemBytecodeCache(str(folder))
        options = (self.trim_blocks, self.lstrip_blocks, self.keep_trailing_newline, sorted(self.extensions))
        key = sha256(f"{name} {options} {self.autoescape} {source}".encode()).hexdigest()
        bucket = kept.get_bucket(self, key, filename, source)
        if bucket.code is None:
            bucket.code = super().compile(source, name, filename)
            with suppress(OSError):  # without a cache, it is compiled again next time
                kept.set_bucket(bucket)
        return bucket.code
