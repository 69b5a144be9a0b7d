"""The structure of a rendered page: its headings, lists, tables and blocks, each with its place."""

from html.parser import HTMLParser

import cmarkgfm

_NESTED = ("ul", "ol", "li", "blockquote", "table", "tr")
_SINGLE = ("h1", "h2", "h3", "h4", "h5", "h6", "pre", "td", "th", "hr", "img")


class _Outline(HTMLParser):
    def __init__(self):
        super().__init__()
        self.lines, self._open = [], []

    def handle_starttag(self, tag, attributes):
        if tag in (*_NESTED, *_SINGLE):
            first_number = dict(attributes).get("start", "")
            self.lines.append("/".join([*self._open, tag + first_number]))
        if tag in _NESTED:
            self._open.append(tag)

    def handle_endtag(self, tag):
        if tag in _NESTED:
            self._open.pop()


def _outline(html):
    parser = _Outline()
    parser.feed(html)
    return parser.lines


def on_github(markdown):
    """By GitHub's own renderer."""
    return _outline(cmarkgfm.github_flavored_markdown_to_html(markdown))


def on_site(html):
    article = html.partition("<article")[2].partition("</article>")[0]
    return _outline(f"<article{article}")
