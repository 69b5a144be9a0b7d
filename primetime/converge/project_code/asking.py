"""Wraps the two ways in which code asks pyinfra about a host, for pyinfra_patches.py."""

from __future__ import annotations

import sys
import traceback
from collections.abc import Callable
from typing import Any

from pyinfra.api.host import Host
from pyinfra.api.operation import OperationMeta
from pyinfra.context import ctx_host, ctx_state


def reading(get_fact: Callable[..., Any]) -> Callable[..., Any]:
    """Mark commands that read facts for the host's connector, since pyinfra does not distinguish them."""

    def read(state: Any, host: Host, *args: Any, **kwargs: Any) -> Any:
        connector: Any = host.connector
        before = getattr(connector, "reading", False)
        connector.reading = True
        try:
            answer = get_fact(state, host, *args, **kwargs)
        finally:
            connector.reading = before
        if getattr(state, "is_plain", False):
            modules = (str(frame.f_globals.get("__name__")) for frame, _ in traceback.walk_stack(sys._getframe(1)))
            asker = next((name for name in modules if not name.startswith("pyinfra.")), "")
            if not asker.startswith("primetime."):
                state.note_answer(host, _subject_of_fact(*args, **kwargs), answer)
        return answer

    return read


def noting_answer(will_change: Callable[[OperationMeta], bool]) -> property:
    """Let the state know where a project's code asks `will_change` or `changed`."""

    def noting(meta: OperationMeta) -> bool:
        answer = will_change(meta)
        state = ctx_state.get()
        if getattr(state, "is_plain", False) and (host := ctx_host.get()):
            state.note_prediction(host, meta._hash, answer)
        return answer

    return property(noting)


def _subject_of_fact(cls: type, args: Any = None, kwargs: Any = None, *_: Any, **__: Any) -> str:
    named = [value for name, value in (kwargs or {}).items() if not name.startswith("_")]
    return f"{cls.__name__} {[str(value) for value in (*(args or ()), *named)]}"
