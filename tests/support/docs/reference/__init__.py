"""Reference pages that are generated from the code: `python -m tests.support.docs.reference` writes them.

The text of a page above MARK is written in the page itself. Everything below MARK is replaced.
"""

COMMAND = "python -m tests.support.docs.reference"
MARK = f"<!-- The rest of this page is generated: {COMMAND} -->\n"
