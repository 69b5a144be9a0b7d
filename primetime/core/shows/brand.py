"""A customer's title, logo, colours and language on the pages."""

from __future__ import annotations

import base64
from dataclasses import dataclass
from pathlib import Path

from primetime.core import notices
from primetime.core.errors import UsageError
from primetime.core.texts import Texts

LOGO_TYPES = {".svg": "svg+xml", ".png": "png", ".jpg": "jpeg", ".jpeg": "jpeg", ".webp": "webp"}
MAX_LOGO_BYTES = 500_000  # it is part of each page, which phones load too
MIN_CONTRAST = 4.5  # WCAG 2, level AA, for text of normal size
LIGHT, DARK = "#f7f6f2", "#15150f"
_BLUES, _REDS, _GREENS = ("#1747d1", "#93b1ff"), ("#b3261e", "#ff8f84"), ("#1a7f4b", "#5fc992")


@dataclass(frozen=True)
class Colours:
    """Each is `#rrggbb`."""

    background: str
    text: str
    accent: str

    @classmethod
    def of(cls, background: str = LIGHT, text: str = "", accent: str = "") -> Colours:
        """Complete the given colours with readable ones."""
        text = text or _readable(background, DARK, LIGHT, "#000000", "#ffffff")
        return cls(background, text, accent or _readable(background, *_BLUES, text))

    @property
    def is_dark(self) -> bool:
        return _luminance(self.background) < _luminance(self.text)

    def inverted_css(self) -> str:
        """The rule for the live page's other theme, in which text and background change places."""
        inverted = Colours(self.text, self.background, readable_shade(self.accent, self.text))
        return inverted.css(f"[data-theme={'dark' if inverted.is_dark else 'light'}]")

    def css(self, condition: str = "") -> str:
        """A rule that replaces the variables of all pages, in light and dark mode alike."""
        paper, ink = self.background, self.text
        variables = {
            **dict.fromkeys(("paper", "page", "card", "good-card", "bad-card"), paper),
            **dict.fromkeys(("accent", "bar"), self.accent),
            "ink": ink,
            "soft": _readable(paper, _mix(ink, paper, 0.3), _mix(ink, paper, 0.15), ink),
            "line": _mix(paper, ink, 0.16),
            "wash": _mix(paper, self.accent, 0.1),
            "bad": _readable(paper, *_REDS, ink),
            "good": _readable(paper, *_GREENS, ink),
        }
        scheme = "dark" if self.is_dark else "light"
        listed = " ".join(f"--{name}: {colour};" for name, colour in variables.items())
        rule = f"html:root:root{condition} {{ {listed} color-scheme: {scheme}; }}"
        return f"@media screen {{ {rule} }}\n" if self.is_dark else f"{rule}\n"  # light text is unreadable on paper


@dataclass(frozen=True)
class Brand:
    """The default is primetime's own look. `logo` is the path of a picture."""

    title: str = ""
    logo: str = ""
    colours: Colours | None = None
    language: str = "en"

    @property
    def texts(self) -> Texts:
        return Texts(self.language)

    def css(self) -> str:
        return self.colours.css() if self.colours else ""

    def logo_url(self) -> str:
        """The logo as a data URL, or empty without one. UsageError if it is unreadable or too large."""
        if not self.logo:
            return ""
        path = Path(self.logo)
        try:
            if path.stat().st_size > MAX_LOGO_BYTES:
                raise UsageError(f"the logo {path} is too large", hint=f"use one of at most {MAX_LOGO_BYTES:,} bytes")
            content = base64.b64encode(path.read_bytes()).decode()
        except OSError as error:
            hint = "correct brand.logo: a relative path starts at the topology's folder"
            raise UsageError(f"the logo {path} cannot be read: {error.strerror}", hint=hint) from None
        return f"data:image/{LOGO_TYPES[path.suffix.lower()]};base64,{content}"

    def logo_url_or_warn(self) -> str:
        """The same for results and reports, which a bad logo must not stop."""
        try:
            return self.logo_url()
        except UsageError as error:
            notices.send(f"warning: {error}")
            return ""


def contrast(one: str, other: str) -> float:
    """The contrast ratio of WCAG 2: from 1 for equal colours to 21 for black and white."""
    darker, lighter = sorted(map(_luminance, (one, other)))
    return (lighter + 0.05) / (darker + 0.05)


def readable_shade(colour: str, background: str) -> str:
    """The nearest darker or lighter shade of a colour that has enough contrast."""
    extreme = _readable(background, "#000000", "#ffffff")
    return _readable(background, *(_mix(colour, extreme, percent / 100) for percent in range(101)))


def _readable(background: str, *colours: str) -> str:
    """The first colour with enough contrast, or else the last."""
    return next((colour for colour in colours if contrast(colour, background) >= MIN_CONTRAST), colours[-1])


def _luminance(colour: str) -> float:
    shares = (channel / 255 for channel in bytes.fromhex(colour[1:]))
    red, green, blue = (share / 12.92 if share <= 0.04045 else ((share + 0.055) / 1.055) ** 2.4 for share in shares)
    return float(0.2126 * red + 0.7152 * green + 0.0722 * blue)


def _mix(base: str, other: str, share: float) -> str:
    pairs = zip(bytes.fromhex(base[1:]), bytes.fromhex(other[1:]), strict=True)
    return "#" + bytes(round(one + (two - one) * share) for one, two in pairs).hex()
