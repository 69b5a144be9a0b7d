"""Connects to Redis, directly or through Sentinels, and loads the script that counts events."""

from __future__ import annotations

import socket
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any

import redis
from redis.backoff import NoBackoff
from redis.maint_notifications import MaintNotificationsConfig
from redis.retry import Retry
from redis.sentinel import MasterNotFoundError, Sentinel, SentinelManagedConnection

from primetime.core import connections
from primetime.core.waiting import pause, stretch
from primetime.data.storage import REDIS_PRIMARY
from primetime.data.storage.counts.scripts import script_text
from primetime.data.storage.spool.segment_stream import QUARTER_MS

RETENTION_S = 2 * QUARTER_MS // 1000  # a client may send an event again until the end of the next quarter of an hour
SENTINEL_S = 0.5
ELECTION_POLL_S = 0.3
# Results of apply.lua.
FENCED = 2
POLLS_CHANGED = 3


class Login(redis.CredentialProvider):
    """A Redis user. `read` returns its password at each login, so that a new password needs no restart.

    `earlier` returns the passwords to try on a server that does not have that one yet.
    """

    def __init__(self, user: str, read: Callable[[], str], earlier: Callable[[], Sequence[str]] = tuple) -> None:
        self._user = user
        self._read = read
        self._earlier = earlier

    def candidates(self) -> Iterator[redis.CredentialProvider]:
        yield self
        for password in self._earlier():
            yield redis.UsernamePasswordCredentialProvider(self._user, password)

    def get_credentials(self) -> tuple[str, str]:
        try:
            return self._user, self._read().rstrip("\n")
        except OSError as error:
            raise redis.AuthenticationError(f"no password for {self._user}: {error}") from error


class _NoSentinel(MasterNotFoundError):
    """No Sentinel answers, so none will promote a replica."""


class _Connection(redis.Connection):
    """A connection that tries each password of its login, and goes through ssh if the inventory says so."""

    def __init__(self, **options: Any) -> None:
        # Our Redis refuses these notifications, and asking for them takes a round trip.
        options["maint_notifications_config"] = MaintNotificationsConfig(enabled=False)
        super().__init__(**options)  # type: ignore[no-untyped-call]
        self.driver_info = self.lib_name = self.lib_version = None  # sending them takes two round trips

    def connect_check_health(self, *args: Any, **kwargs: Any) -> None:
        login = self.credential_provider
        candidates = login.candidates() if isinstance(login, Login) else [login]
        for candidate in candidates:
            self.credential_provider = candidate
            try:
                super().connect_check_health(*args, **kwargs)
                return
            except redis.AuthenticationError as error:
                if isinstance(error.__cause__, OSError):  # there was no password to send
                    raise
                refusal = error
            finally:
                self.credential_provider = login
        raise redis.AuthenticationError(f"{self.host}:{self.port} refuses the password") from refusal

    def _connect(self) -> socket.socket:
        if not connections.is_forwarded(self.host):
            return super()._connect()  # type: ignore[no-untyped-call,no-any-return]
        connection = connections.connect((self.host, self.port), self.socket_connect_timeout)
        connection.settimeout(self.socket_timeout)
        return connection


class _PrimaryConnection(SentinelManagedConnection, _Connection):
    """A connection to the primary that the Sentinels report, through ssh if the inventory says so."""

    def connect(self) -> None:
        until = time.monotonic() + self.connection_pool.sentinel_manager.election_s
        while True:
            try:
                super().connect()  # type: ignore[no-untyped-call]
                return
            except (redis.ConnectionError, redis.TimeoutError) as error:
                if isinstance(error, redis.AuthenticationError | _NoSentinel) or time.monotonic() >= until:
                    raise
            pause(ELECTION_POLL_S)


class _Sentinels(Sentinel):
    """Says why there is no primary. The library's own error lists its objects, and hides a refused password."""

    election_s = 0.0

    def discover_master(self, service_name: str) -> tuple[str, int]:
        errors = []
        for sentinel in self.sentinels:
            try:
                primaries: Any = sentinel.sentinel_masters()
            except (redis.ConnectionError, redis.TimeoutError) as error:
                errors.append(error)
                continue
            state = primaries.get(service_name)
            if state and self.check_master_state(state, service_name):  # type: ignore[no-untyped-call]
                self.sentinels = sorted(self.sentinels, key=lambda other: other is not sentinel)  # ask it first
                return state["ip"], state["port"]
        if len(errors) < len(self.sentinels):
            raise MasterNotFoundError("the primary is down, and the Sentinels have not promoted a replica")
        refusals = (error for error in errors if isinstance(error, redis.AuthenticationError))
        raise next(refusals, _NoSentinel(f"no Sentinel answers: {errors[0]}"))


def routed(client: redis.Redis) -> redis.Redis:
    """Make a new client connect through `connections`, and return it."""
    if client.connection_pool.connection_class is redis.Connection:  # not one for a Unix socket
        client.connection_pool.connection_class = _Connection
    return client


def connect(login: Login, **address: Any) -> redis.Redis:
    """Return a client without retries. The sink retries, and logs each failure."""
    retry = Retry(NoBackoff(), 0)
    client = redis.Redis(
        **address,
        credential_provider=login,
        socket_timeout=stretch(30),
        socket_connect_timeout=stretch(5),
        retry=retry,
        decode_responses=True,
    )
    return routed(client)


def through_sentinels(
    login: Login, sentinels: Sequence[tuple[str, int]], answers_s: float = 10, election_s: float = 0
) -> redis.Redis:
    """Return a client without retries that queries the Sentinels for the primary at each new connection.

    Sentinels get no retries either: the library would query a dead one for 8 s. While the primary is down, a new
    connection waits up to `election_s` for the next one.
    """
    common = {"credential_provider": login, "retry": Retry(NoBackoff(), 0), "decode_responses": True}
    for_sentinels = {**common, "socket_timeout": stretch(SENTINEL_S), "socket_connect_timeout": stretch(SENTINEL_S)}
    untyped_class: Any = _Sentinels
    manager = untyped_class(
        sentinels,
        sentinel_kwargs=for_sentinels,
        socket_timeout=stretch(answers_s),
        socket_connect_timeout=stretch(2),
        **common,
    )
    manager.election_s = stretch(election_s)
    for sentinel in manager.sentinels:
        routed(sentinel)
    client: redis.Redis = manager.master_for(REDIS_PRIMARY, connection_class=_PrimaryConnection)
    return client


def script(client: redis.Redis, name: str = "apply.lua") -> Any:
    """Register a script. Call that of apply.lua with the key of a position and a batch from encoding.py."""
    return client.register_script(script_text(name))
