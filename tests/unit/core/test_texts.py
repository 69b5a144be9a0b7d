"""Every language has every text of the pages."""

import re

import pytest

from primetime.core.paths import PACKAGE
from primetime.core.texts import Texts, catalogue, languages


def placeholders(text: str | list[str]) -> list[set[str]]:
    return [set(re.findall(r"\{[^}]*\}", form)) for form in ([text] if isinstance(text, str) else text)]


@pytest.mark.parametrize("language", ["de", "nl"])
def test_a_translation_has_all_keys_and_forms_and_no_unknown_placeholder(language: str) -> None:
    english, other = catalogue("en"), catalogue(language)
    assert other.keys() == english.keys()
    for key, text in other.items():
        pairs = zip(placeholders(text), placeholders(english[key]), strict=True)
        assert all(own <= known for own, known in pairs), key


def test_every_key_in_the_source_exists() -> None:
    paths = [path for folder in ("shows/stage", "shows/report", "core/html") for path in (PACKAGE / folder).rglob("*")]
    files = [path for path in paths if path.suffix in (".py", ".js", ".html", ".j2")]
    source = "".join(path.read_text() for path in files)
    keys = set(
        re.findall(r"""["']((?:live|map|vote|report|action|desk)\.(?!html|css|js|svg)\w*[a-z0-9])["']""", source)
    )
    keys |= {f"action.{name}" for name in re.findall(r"""act\.text\(["'](\w+)["']""", source)}
    assert len(keys) > 200
    assert keys - catalogue("en").keys() == set()


def test_numbers_and_plurals_follow_the_language() -> None:
    assert languages() == ["de", "en", "nl"]
    assert Texts("en")("action.accepted", count=100_000, seconds=4.81) == "100,000 accepted in 4.8 s"
    assert Texts("de")("action.accepted", count=100_000, seconds=4.81) == "100.000 angenommen in 4,8 s"
    assert [Texts("nl")("live.votes", count=count) for count in (0, 1, 2)] == ["0 stemmen", "1 stem", "2 stemmen"]


def test_each_english_plural_follows_its_singular() -> None:
    pairs = [text for text in catalogue("en").values() if not isinstance(text, str)]
    assert len(pairs) > 10
    for singular, plural in pairs:
        assert {f"{word}s" for word in re.findall(r"\w+", singular)} & set(re.findall(r"\w+", plural)), singular
