"""Debian's Chromium, Firefox and WebKit, controlled by Selenium. Nothing is downloaded.

Each function takes a folder for a new profile, and the options `any_certificate` and `storage`. Beyond Selenium's
methods, each browser has `emulate(width, height, scheme, motion)`, and `take_errors()` for its console's errors.
"""

import pytest

from tests.support.browser.blink import chromium
from tests.support.browser.gecko import firefox
from tests.support.browser.webkit_gtk import webkit

ENGINES = {"chromium": chromium, "firefox": firefox, "webkit": webkit}
# For the operators' pages, of which a few tests cover the other engines. Viewers' pages run in all of them.
only_chromium = pytest.mark.parametrize("engine", ["chromium"], indirect=True, scope="module")
