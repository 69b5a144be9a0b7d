"""The desk as an ASGI application. It has no route that causes a fault, invents a vote or deletes anything."""

import tempfile
from collections.abc import Callable, Collection, Iterator
from functools import partial
from importlib import resources
from typing import IO
from urllib.parse import quote

import msgspec
from starlette.applications import Starlette
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import Response, StreamingResponse
from starlette.routing import Route
from starlette.types import ASGIApp

from primetime.core import html
from primetime.core.errors import PrimetimeError
from primetime.core.messages.masking import masked
from primetime.shows.polls.actions.orders import PollControl
from primetime.shows.stage import pages
from primetime.shows.stage.desk import downloads, links, view
from primetime.shows.stage.desk.counts import Counts
from primetime.shows.stage.desk.links import Link
from primetime.shows.stage.desk.orders import Orders, Wish
from primetime.shows.stage.desk.readings import Readings
from primetime.shows.stage.request_auth import AuthMiddleware, request_token

MAX_BODY_BYTES = 4096
BLOCK_BYTES = 1 << 20
RENEWAL = "primetime-renewal"  # a header with the command that lets an ended link go on
SCRIPTS = ("desk.js", "clock.js", "dialogs.js", "dom.js", "draw.js", "poll.js")
OWN_FILES = {"desk.css": "text/css", **dict.fromkeys(SCRIPTS, "text/javascript")}
SHARED_FILES = {pages.BRAND_CSS: "text/css", "texts.js": "text/javascript", "icon.svg": "image/svg+xml"}
SECTIONS = ("language", "desk", "poll", "notary")  # of the texts, for the page's script


class Answer(msgspec.Struct, forbid_unknown_fields=True):
    question: str
    yes: bool


class Desk:
    """`own_link` is that of the operator who has started the desk. It is not stored, so it ends with the process."""

    def __init__(self, readings: Readings, orders: Orders, counts: Counts, own_link: Link) -> None:
        self._readings = readings
        self._orders = orders
        self._counts = counts
        self._own_link = own_link

    def app(self, hosts: Collection[str]) -> ASGIApp:
        """The application with its routes. The page's files have no data, so they need no link."""
        files = [Route("/", self.page)]
        files += [Route(f"/{name}", partial(self.file, name)) for name in OWN_FILES | SHARED_FILES]
        routes = [
            Route("/state", self.state),
            Route("/orders", self.order, methods=["POST"]),
            Route("/answers", self.answer, methods=["POST"]),
            Route("/votes.csv", partial(self.download, downloads.write_table, "text/csv")),
            Route("/proof.zip", partial(self.download, downloads.write_proof, "application/zip")),
        ]
        return AuthMiddleware(
            Starlette(routes=[*files, *routes]),
            hosts=hosts,
            token=lambda token: self._find_link(token) is not None,
            open_paths=[route.path for route in files],
        )

    async def page(self, request: Request) -> Response:
        brand = self._readings.topology.brand
        logo = brand.logo_url_or_warn()
        texts = brand.texts.sections(*SECTIONS)
        content = html.render(__package__, "page/desk.html", brand=brand, logo=logo, t=brand.texts, texts=texts)
        return Response(content, media_type="text/html")

    async def file(self, name: str, request: Request) -> Response:
        if name in SHARED_FILES:
            return Response(pages.content(name, self._readings.topology.brand), media_type=SHARED_FILES[name])
        return Response(resources.files(__package__).joinpath("page", name).read_bytes(), media_type=OWN_FILES[name])

    async def state(self, request: Request) -> Response:
        link = self._link_of(request)
        self._readings.note_browser()
        state = view.View(self._readings, self._counts, link, self._orders.of(link), link is self._own_link).state()
        return Response(msgspec.json.encode(state), media_type="application/json")

    async def order(self, request: Request) -> Response:
        """Start an order. Its course appears in the state."""
        wish = await _read_body(request, Wish)
        self._orders.give(self._producer_of(request), wish)  # after the body, which may come after a withdrawal
        return Response(status_code=202)

    async def answer(self, request: Request) -> Response:
        answer = await _read_body(request, Answer)
        if not self._orders.answer(self._producer_of(request), answer.question, answer.yes):
            raise HTTPException(409, "This question is no longer asked")
        return Response(status_code=202)

    def download(self, write: Callable[[PollControl, IO[bytes]], None], media_type: str, request: Request) -> Response:
        """A file of a round. The table names viewers, so watchers get none. Starlette runs this in a thread."""
        link = self._producer_of(request)
        readings = self._readings
        name = request.query_params.get("poll", "")
        number = request.query_params.get("round", "")
        if not (number.isdecimal() and len(number) < 10):
            raise HTTPException(400, "Name the poll and its round")
        file = tempfile.TemporaryFile()  # noqa: SIM115  (the response closes it)
        try:
            write(PollControl(lambda: readings.inventory, readings.show, name, number=int(number)), file)
        except PrimetimeError as error:
            file.close()
            self._orders.report(f"{link.person}: a download of poll {name!r} has failed: {masked(str(error))}")
            raise HTTPException(409, masked(str(error))) from None
        length = {"content-length": str(file.tell())}  # a browser then notices a download that is cut short
        return StreamingResponse(_blocks(file), headers=length, media_type=media_type)

    def _find_link(self, token: str) -> Link | None:
        """A link that has ended is found too, so that its owner can be told the repair."""
        for link in (self._own_link, *links.stored(self._readings.topology)):
            if link.show == self._readings.show and link.admits(token):
                return link
        return None

    def _link_of(self, request: Request) -> Link:
        link = self._find_link(request_token(request.scope, request.headers))
        topology = self._readings.topology
        if not link:
            raise HTTPException(401, "This link was withdrawn")
        if link.has_ended(topology):
            raise HTTPException(401, "This link has ended", {RENEWAL: quote(view.renewal(topology, link))})
        return link

    def _producer_of(self, request: Request) -> Link:
        link = self._link_of(request)
        if not link.may_run:
            raise HTTPException(403, "This link is only for watching")
        return link


async def _read_body[T](request: Request, kind: type[T]) -> T:
    body = b""
    async for part in request.stream():
        body += part
        if len(body) > MAX_BODY_BYTES:
            raise HTTPException(413)
    try:
        return msgspec.json.decode(body, type=kind)
    except (msgspec.DecodeError, UnicodeError) as error:
        raise HTTPException(400, str(error)) from None


def _blocks(file: IO[bytes]) -> Iterator[bytes]:
    with file:
        file.seek(0)
        yield from iter(partial(file.read, BLOCK_BYTES), b"")
