"""Limits the shippers' estimates of waiting events by the collectors' exact counts."""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import replace

from primetime.workflows.control.page_state import Queue


class Backlog:
    """A queue cannot have more events than its collector has accepted since the queue was last empty."""

    def __init__(self) -> None:
        self._accepted: Mapping[str, int] = {}  # at the last call
        self._empty_at: dict[tuple[str, str], int] = {}  # (collector, sink) → its count before that time

    def limit(self, queues: Iterable[Queue], accepted: Mapping[str, int], renewed: Collection[str]) -> list[Queue]:
        """`accepted`: collector → its count. The status of the collectors in `renewed` is newer than the last call."""
        limited = []
        for queue in queues:
            key = queue.node, queue.sink
            count = accepted.get(queue.node)
            count_before = self._accepted.get(queue.node)
            if count is None or count_before is None or count < count_before:  # its counter may have restarted
                self._empty_at.pop(key, None)
            elif not queue.waiting and queue.node in renewed:
                self._empty_at[key] = count_before
            most = count - self._empty_at[key] if count is not None and key in self._empty_at else queue.waiting
            limited.append(replace(queue, waiting=min(queue.waiting, max(1, most))))
        self._accepted = accepted
        return limited
