"""`forget`: erases all data of viewers, permanently."""

import argparse
import re
from pathlib import Path

from primetime.cli import add_topology
from primetime.cli.erasure_report import outcome_as_json, print_outcome
from primetime.cli.host_options import add_dry_run
from primetime.core import notices
from primetime.core.errors import UsageError
from primetime.core.parsing.text_files import decoded, read_content
from primetime.core.plurals import plural
from primetime.core.terminal.console import Console
from primetime.core.terminal.visible import visible
from primetime.topology import load
from primetime.workflows.data.forget import forget, require_names

# Spaces and direction marks that come with a name when it is copied. Inside a name they may be meant.
_INVISIBLE = r"[\s\u200b\u200e\u200f\u202a-\u202e\u2060\u2066-\u2069]+"
_LEAST_PAIR_OF_TEXT = "\u0900"  # two bytes of UTF-8, read as UTF-16: no byte of a text is below the tab
_PADDING = re.compile(f"^{_INVISIBLE}|{_INVISIBLE}$")


def add(parser: argparse.ArgumentParser) -> None:
    add_topology(parser)
    parser.add_argument("user", metavar="USER", nargs="*", help="a viewer's name in events")
    parser.add_argument("--file", metavar="FILE", help="more names, one a line; - is standard input")
    parser.add_argument("--yes", action="store_true", help="confirm; nothing is erased without it")
    add_dry_run(parser, "what would be erased")


def run(arguments: argparse.Namespace, console: Console) -> int:
    topology = load(arguments.topology)
    viewers = list(dict.fromkeys([*arguments.user, *(read_names(arguments.file) if arguments.file else ())]))
    whom = viewers[0] if len(require_names(viewers)) == 1 else plural(len(viewers), "viewer")
    if not arguments.yes and not arguments.dry:
        raise UsageError(f"this erases all data of {whom} permanently, so it needs --yes", "--dry-run lists that data")
    data = forget(topology, viewers, dry=arguments.dry, reporter=console)
    erased = "would be erased" if arguments.dry else "erased"
    from_redis = ", and their counts and votes from Redis" if topology.in_group("redis") else ""
    for show, events in sorted(data.events.items()):
        console.print(f"{show}: {plural(events, 'event')} {erased} from HBase{from_redis}")
    if not data.events:
        console.print(f"HBase has no event of {whom}")
    in_files = "their events" if arguments.dry else plural(data.warehouse_files, "event")
    console.print(
        f"also {erased}: {plural(data.dead_letters, 'dead letter')}, {plural(data.warehouse_rows, 'warehouse row')}, "
        f"{in_files} in warehouse files"
    )
    if len(viewers) > 1:
        console.print(f"{len(viewers) - len(data.without_data):,} of {len(viewers):,} names had data")
        if data.without_data:
            heading = "no event has these names, so check their case, leading zeros and accents:"
            console.print("\n  ".join([heading, *map(visible, data.without_data)]))
    if data.outcome:
        whose = "this viewer" if len(viewers) == 1 else f"these {whom}"
        print_outcome(topology, data.outcome, f"forgotten: new events of {whose} are dropped", console)
    amounts = {name: value for name, value in vars(data).items() if name != "outcome"}
    console.result({"user": viewers[0], "users": viewers, **amounts, **outcome_as_json(data.outcome)})
    return data.outcome.verdict.exit_code() if data.outcome else 0


def read_names(file: str) -> list[str]:
    """UsageError for a table: its rows would be taken for names, and nobody would be erased."""
    content = read_content(Path("/dev/stdin" if file == "-" else file), "a text file with one name a line")
    text = decoded(content, file)
    _refuse_mixed_encodings(content, text, file)
    lines = re.split(r"\r\n|\r|\n", text)
    for number, line in enumerate(lines, start=1):
        if separator := re.search(r'[,;\t"]', line.strip()):
            hint = "write one name a line, and give a name that has this character as an argument"
            raise UsageError(f"{file}:{number}: {separator[0]!r} looks like part of a table", hint)
    texts = [text for line in lines for text in line.split("\ufeff")]  # it begins an appended file
    names = []
    padded = []
    for text in texts:
        name = _PADDING.sub("", text)
        if not name:
            continue
        names.append(name)
        if name != text:
            padded.append(text)
    if padded:
        notices.send(
            f"warning: {file}: the spaces around {plural(len(padded), 'name')} are ignored, as in {padded[0]!r}: "
            "if they belong to a name, give that name as an argument instead"
        )
    return names


def _refuse_mixed_encodings(content: bytes, text: str, file: str) -> None:
    """UsageError if one program has written UTF-16 and another UTF-8, which `>>` does on Windows.

    Both mixtures can be decoded. UTF-16 then becomes NULs, and UTF-8 becomes foreign letters with hidden line endings.
    """
    is_utf_16 = not content.endswith(text.encode())
    hides_lines = content.count(b"\n") != text.count("\n")
    may_end_in_utf_8 = is_utf_16 and text[-1] >= _LEAST_PAIR_OF_TEXT
    if "\0" in text or hides_lines or may_end_in_utf_8:
        raise UsageError(f"{file} may be partly UTF-16 and partly UTF-8", "check its names, and save it as UTF-8")
