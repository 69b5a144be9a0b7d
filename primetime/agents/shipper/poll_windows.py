"""The opening and closing times that a Redis lane counts votes by.

They come from Redis, and from the publisher's file, which has those that Redis missed or lost.
"""

from __future__ import annotations

from pathlib import Path

import redis

from primetime.core.files import read_json
from primetime.data.storage.polls import in_redis
from primetime.data.storage.polls.records import Records, Windows, parse_windows

RECORDS_FILE = "polls.records"  # in the spool's folder: store → its records, as the publisher last read them
UNSAVED = "unsaved"  # in that file: the marks that Redis has had, and that HBase may lack


class PollWindows:
    """The windows of all polls, as one lane knows them.

    `version` is that of Redis' records. apply.lua refuses a batch that was prepared with another one.
    """

    def __init__(self, client: redis.Redis, folder: Path) -> None:
        self._client = client
        self._file = folder / RECORDS_FILE
        self._from_redis: Records = {}
        self._mtime_ns = 0
        self.windows: Windows = {}
        self.version = ""
        self.is_outdated = False

    def refresh(self) -> bool:
        """Read the windows again if they may have changed, and return whether that was so."""
        try:
            mtime_ns = self._file.stat().st_mtime_ns
        except OSError:
            mtime_ns = 0
        if self.is_outdated:
            version = in_redis.version(self._client)  # first, so that it is never newer than the records
            self._from_redis = in_redis.read(self._client)
            self.version = version
        elif mtime_ns == self._mtime_ns:
            return False
        copies = read_json(self._file) or {}
        self.windows = parse_windows(self._from_redis | copies.get(UNSAVED, {}) | copies.get("hbase", {}))
        self._mtime_ns = mtime_ns
        self.is_outdated = False
        return True
