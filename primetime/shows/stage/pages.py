"""The files of page/. HTML files are templates, which get a topology's brand and texts."""

from importlib import resources

from primetime.core import html
from primetime.core.shows.brand import Brand

BRAND_CSS = "brand.css"
_SECTIONS = {  # for the page's script
    "stage.html": ("language", "live", "map", "poll", "clip"),
    "vote.html": ("language", "vote", "poll"),
}


def content(name: str, brand: Brand) -> str:
    """A file as browsers get it. UsageError if the brand's logo cannot be read."""
    if name == BRAND_CSS:
        return brand.css() + (brand.colours.inverted_css() if brand.colours else "")
    if name in _SECTIONS:
        texts = brand.texts.sections(*_SECTIONS[name])
        return html.render(__package__, f"page/{name}", brand=brand, logo=brand.logo_url(), t=brand.texts, texts=texts)
    return resources.files(__package__).joinpath("page", name).read_text(encoding="utf-8")
