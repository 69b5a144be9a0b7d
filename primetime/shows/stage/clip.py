"""The demo's clip: generated music with the show signal, and the questions that open on phones which hear it."""

import hashlib
import wave
from collections.abc import Callable
from dataclasses import asdict, dataclass
from functools import partial
from importlib import resources
from pathlib import Path

from starlette.requests import Request
from starlette.responses import JSONResponse, PlainTextResponse, Response
from starlette.routing import Route

from primetime.core.build_once import build_once
from primetime.core.errors import PrimetimeError
from primetime.core.paths import REPO, cache
from primetime.core.poll_spec import PollSpec
from primetime.core.texts import ENGLISH, Texts
from primetime.core.version import VERSION
from primetime.shows.signal.dependencies import ensure_numpy

FROM_MS = 3_600_000  # after the positions of any rehearsal
TO_MS = FROM_MS + 57_000
RATE = 24_000


@dataclass(frozen=True)
class Question:
    """A question is open from `pos_ms` until the next one, or until the end of the clip."""

    poll: str
    pos_ms: int
    text: str
    answers: tuple[str, ...]


def questions_in(texts: Texts) -> tuple[Question, ...]:
    """Polls with names of this form are shown without a declaration."""
    return tuple(
        Question(poll, FROM_MS + after_ms, texts(f"clip.{poll}"), tuple(texts(f"clip.{poll}_answers").split(" / ")))
        for poll, after_ms in (("q101", 12_000), ("q102", 27_000), ("q103", 42_000))
    )


def specs(texts: Texts) -> dict[str, PollSpec]:
    return {
        question.poll: PollSpec(dict(zip("abcd", question.answers, strict=True)), question.text)
        for question in questions_in(texts)
    }


QUESTIONS = questions_in(ENGLISH)
POLLS = tuple(question.poll for question in QUESTIONS)

_PAGE = resources.files(__package__) / "page"
_CLIENT = REPO / "clients" / "javascript"
_FILES = {
    **{f"/{name}": _PAGE / name for name in ("clip.js", "follow.js", "follow.css")},
    **{
        f"/{name}": _CLIENT / name
        for name in (f"primetime-signal{part}.js" for part in ("", "-worklet", "-worker", "-decoder"))
    },
    **{f"/{name}": _CLIENT / name for name in ("primetime-client.js", "primetime-votes.js")},
}
OPEN_PATHS = (*_FILES, "/questions")  # only the live page may have the clip generated


def routes(show: str, secure_url: Callable[[], str], texts: Texts) -> list[Route]:
    """`secure_url` returns the address of the voting page with HTTPS, or "" if there is none."""

    def questions(request: Request) -> Response:
        clip = {"show": show, "from_ms": FROM_MS, "to_ms": TO_MS, "secure_url": secure_url()}
        return JSONResponse({**clip, "questions": [asdict(question) for question in questions_in(texts)]})

    def sound(request: Request) -> Response:
        try:
            return Response(ensure_clip(show).read_bytes(), media_type="audio/wav")
        except PrimetimeError as error:
            return PlainTextResponse(str(error), 503)

    files = [Route(path, partial(_file, path)) for path in _FILES]
    return [*files, Route("/questions", questions), Route("/clip.wav", sound)]


async def _file(path: str, request: Request) -> Response:
    return Response(_FILES[path].read_bytes(), media_type="text/css" if path.endswith(".css") else "text/javascript")


def ensure_clip(show: str) -> Path:
    """The clip as a WAV file in the cache. PrimetimeError if numpy cannot be installed."""

    def generate(scratch: Path) -> Path:
        from primetime.shows.signal.marker import Marker
        from primetime.shows.signal.music import music

        sound = music((TO_MS - FROM_MS) / 1000, RATE, [(question.pos_ms - FROM_MS) / 1000 for question in QUESTIONS])
        marked = Marker(show, RATE, 1, FROM_MS).process(sound[:, None])
        with wave.open(str(scratch / "clip.wav"), "wb") as file:
            file.setparams((1, 2, RATE, 0, "NONE", ""))
            file.writeframes((marked * 32767).round().astype("<i2").tobytes())
        return scratch / "clip.wav"

    key = hashlib.sha256(repr((VERSION, FROM_MS, TO_MS, RATE, QUESTIONS)).encode()).hexdigest()[:12]
    path = cache() / "signal" / f"clip-{show}-{key}.wav"
    if not path.exists():
        ensure_numpy()  # outside `build_once`, since both lock the same folder
    return build_once(path, generate)
