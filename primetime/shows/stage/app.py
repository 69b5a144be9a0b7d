"""The live page as an ASGI application: pages, snapshots as server-sent events, and actions."""

import asyncio
import functools
import io
from collections.abc import AsyncIterator, Collection
from datetime import UTC, datetime, timedelta

import orjson
import segno
from starlette.applications import Starlette
from starlette.concurrency import run_in_threadpool
from starlette.requests import Request
from starlette.responses import Response, StreamingResponse
from starlette.routing import Route
from starlette.types import ASGIApp

from primetime.core.errors import PrimetimeError
from primetime.logs.query import command_line
from primetime.shows.stage import clip, pages, recording
from primetime.shows.stage.director import Director
from primetime.shows.stage.machine import Screen
from primetime.shows.stage.phone_votes import MAX_BYTES, Audience
from primetime.shows.stage.poller import Poller
from primetime.shows.stage.recording import Recording
from primetime.shows.stage.request_auth import AuthMiddleware

TICK_S = 0.25  # between two snapshots
KEEP_ALIVE_S = 10.0
MORE_S = 3600.0
RECENT = timedelta(minutes=15)
RETRY_MS = 500  # delay before a browser reconnects
PAGES = {
    "/": ("stage.html", "text/html"),
    "/stage.css": ("stage.css", "text/css"),
    "/stage.js": ("stage.js", "text/javascript"),
    "/brand.css": (pages.BRAND_CSS, "text/css"),
    "/texts.js": ("texts.js", "text/javascript"),
    "/storage.js": ("storage.js", "text/javascript"),
    "/felt.js": ("felt.js", "text/javascript"),
    "/fit.js": ("fit.js", "text/javascript"),
    "/figures.js": ("figures.js", "text/javascript"),
    "/polls.js": ("polls.js", "text/javascript"),
    "/map.js": ("map.js", "text/javascript"),
    "/icon.svg": ("icon.svg", "image/svg+xml"),
}
ROOM = {  # the voting page
    "/vote": ("vote.html", "text/html"),
    "/vote.css": ("vote.css", "text/css"),
    "/vote.js": ("vote.js", "text/javascript"),
    "/own-votes.js": ("own-votes.js", "text/javascript"),
}


class Stage:
    """The application. Setting `ends` closes all streams, which would otherwise keep the server running."""

    def __init__(self, watch: Poller, director: Director, audience: Audience | None = None) -> None:
        self.watch = watch
        self.director = director
        self.audience = audience
        self.ends = asyncio.Event()
        self.secure_url = ""  # of the voting page with HTTPS
        self.recording = Recording()
        self._latest: tuple[float, bytes] = (-1.0, b"")
        director.connect(watch)
        if audience:
            audience.note_saved = director.coverage.note_event
        watch.billing.brand.logo_url()  # fails now, and not in a browser

    def app(self, hosts: Collection[str], token: str) -> ASGIApp:
        """The application with its routes. Pages without data need no token."""
        routes = [
            *(Route(path, functools.partial(self.page, *file)) for path, file in PAGES.items()),
            Route("/snapshot", self.snapshot),
            Route("/snapshots", self.stream),
            Route("/nodes/{name}", self.node),
            Route("/moments/{id}", self.moment, methods=["POST"]),
            Route("/screen", self.screen, methods=["POST"]),
            Route("/script", self.script, methods=["POST"]),
            Route("/expiry", self.postpone_expiry, methods=["POST"]),
            Route("/session.html", self.session),
        ]
        open_paths = set(PAGES)
        if self.audience:
            routes += [Route(path, functools.partial(self.page, *file)) for path, file in ROOM.items()]
            routes += [Route("/poll", self.poll), Route("/vote.svg", self.code)]
            routes += [Route("/events", self.vote, methods=["POST"])]
            open_paths |= {*ROOM, "/poll", "/vote.svg", "/events"}
            routes += clip.routes(self.watch.billing.show, lambda: self.secure_url, self.watch.billing.brand.texts)
            open_paths |= {*clip.OPEN_PATHS}
        return AuthMiddleware(Starlette(routes=routes), hosts=hosts, token=token, open_paths=open_paths)

    async def page(self, name: str, media_type: str, request: Request) -> Response:
        """A file of page/."""
        return Response(pages.content(name, self.watch.billing.brand), media_type=media_type)

    async def snapshot(self, request: Request) -> Response:
        """A single snapshot."""
        return json(self.watch.snapshot().to_json())

    async def stream(self, request: Request) -> Response:
        """A stream of snapshots, whenever something has changed."""
        return StreamingResponse(self._events(), media_type="text/event-stream")

    async def _events(self) -> AsyncIterator[bytes]:
        yield b"retry: %d\n\n" % RETRY_MS
        loop = asyncio.get_running_loop()
        with self.watch.looking():
            before = b""
            sent_s = loop.time()
            while not self.ends.is_set():
                data = self._snapshot_json(loop.time())
                if data != before:
                    yield b"data: " + data + b"\n\n"
                    before = data
                    sent_s = loop.time()
                elif loop.time() > sent_s + KEEP_ALIVE_S:
                    yield b": still here\n\n"
                    sent_s = loop.time()
                try:
                    await asyncio.wait_for(self.ends.wait(), TICK_S)
                except TimeoutError:
                    continue

    def _snapshot_json(self, now: float) -> bytes:
        """The snapshot as JSON, created once per tick for all browsers."""
        created_s, data = self._latest
        if now >= created_s + TICK_S * 0.9:
            snapshot = self.watch.snapshot().to_json()
            self.recording.note(snapshot)
            data = orjson.dumps(snapshot)
            self._latest = (now, data)
        return data

    async def node(self, request: Request) -> Response:
        """Details of a node."""
        name = request.path_params["name"]
        nodes = [node for node in self.watch.snapshot().nodes if node.name == name]
        if not nodes:
            return json({"trouble": f"unknown host {name}"}, 404)
        details = await run_in_threadpool(self.director.cluster.look, name)
        verified, verified_ms = self.director.kept.proved
        known = {"name": name, "groups": nodes[0].groups, "verified": verified.get(name), "verified_ms": verified_ms}
        return json({**known, "logs": self._logs(name), **details})

    def _logs(self, node: str) -> str:
        """The command that shows a node's warnings since the last fault, or of the last 15 minutes."""
        fault_ms = self.director.broke_ms()
        since = datetime.fromtimestamp(fault_ms / 1000, UTC) if fault_ms else datetime.now(UTC) - RECENT
        return command_line(since, node=node)

    async def moment(self, request: Request) -> Response:
        """Start an action."""
        try:
            await run_in_threadpool(self.director.begin, request.path_params["id"])
        except PrimetimeError as error:
            return json({"refused": str(error)}, 409)
        return json({"begun": request.path_params["id"]}, 202)

    async def screen(self, request: Request) -> Response:
        """Show the other screen, or with `?main` the main one."""
        self.director.show_screen(Screen.MAIN if "main" in request.query_params else None)
        return Response(status_code=204)

    async def script(self, request: Request) -> Response:
        """Start or stop the presenter's script."""
        return json({"runs": self.watch.script.toggle()})

    async def postpone_expiry(self, request: Request) -> Response:
        """Keep the hosts for another hour."""
        try:
            await run_in_threadpool(self.director.cluster.postpone_expiry, MORE_S)
        except PrimetimeError as error:
            return json({"refused": str(error)}, 409)
        return json({"more_s": MORE_S})

    async def session(self, request: Request) -> Response:
        """The recording of this session as an HTML file."""
        await run_in_threadpool(self.director.follow)  # a reset may have come while no browser was looking
        self.recording.note(self.watch.snapshot().to_json())
        saved = await run_in_threadpool(recording.html, self.recording, self.watch.billing.brand)
        return Response(saved, media_type="text/html")

    async def poll(self, request: Request) -> Response:
        """The poll for phones."""
        assert self.audience
        return json(self.audience.poll())

    async def vote(self, request: Request) -> Response:
        """Accept a phone's votes, and return the collector's response."""
        assert self.audience
        body = b""
        async for part in request.stream():
            body += part
            if len(body) > MAX_BYTES:
                break
        who = request.client.host if request.client else ""
        answer = await run_in_threadpool(self.audience.vote, body, who)
        headers = {"Primetime-Received": str(answer.received_ms)} if answer.received_ms else None
        return Response(answer.sentence, answer.status, headers, media_type="text/plain")

    async def code(self, request: Request) -> Response:
        """The QR code of the voting page."""
        out = io.BytesIO()
        segno.make(self.watch.billing.vote_at, error="m").save(out, kind="svg", border=3, light="#fff", xmldecl=False)
        return Response(out.getvalue(), media_type="image/svg+xml")


def json(data: object, status: int = 200) -> Response:
    return Response(orjson.dumps(data), status, media_type="application/json")
