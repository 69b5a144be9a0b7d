"""Compares a sentence in somebody's own words with the sentences of steps."""

import difflib
import re

from primetime.shows.drills import sentences

MIN_SIMILARITY = 0.6  # below it, a hint misleads more often than it helps
_HOST = re.compile(r"\b[a-z][a-z0-9-]*-\d{1,4}\b")
_FILLERS = re.compile(r"\b(the|an?|is|are|gets?|i|we|of|in|on|to|at|as|within|after|m?s|sec(onds?)?|min(utes?)?)\b")
# pattern → the words that steps use. Earlier ones are replaced first.
_SYNONYMS = {
    r"restart\w*|reboot\w*|(comes?|is) back|returns?|started( again)?": "starts again",
    r"crash\w*|died|fails?|killed|stop(s|ped)|goes down|is down": "dies",
    r"reconnect\w*": "plugged",
    r"disconnect\w*|cut off|partitioned|isolated|loses (its |the )?network": "unplugged",
    r"(nothing|no (votes?|data|messages?|updates?))(?= .*\b(lost|missing))": "no event",
    r"lost": "missing",
    r"recovers?|continues?": "resume",
    r"people|users|phones": "viewers",
    r"all": "every",
    r"accepted": "acknowledged",
}


def similarity(text: str, template: str) -> float:
    """From 0 to 1: the share of their words that both have. Only a step for a host fits a text that names one."""
    text = sentences.normalised(text)
    if _HOST.search(text) and "{host}" not in template:
        return 0
    given = _words(text)
    wanted = _words(re.sub(r"\[.*?\]|\{\w+\}", "", template))
    shared = sum(word in given or _is_misspelt(word, given) for word in wanted)
    return (shared + sum(word in given for word in wanted) / 100) * 2 / (len(given) + len(wanted))


def adapted(example: str, text: str) -> str:
    """The example of a step, with the host and the time of a text."""
    text = sentences.normalised(text)
    if not (host := _HOST.search(text)):
        return example
    example = _HOST.sub(host[0], example).partition(" at ")[0]
    if delay := re.search(r"\b(?:after|at) (\d{1,5}) ?(s|min)", text):
        return f"{example} at {sentences.clock(int(delay[1]) * (60 if delay[2] == 'min' else 1))}"
    return example + "".join(re.findall(r" at \d+:\d\d$", text))


def _words(text: str) -> set[str]:
    """Times, numbers and names of hosts say little about the step that is meant."""
    text = re.sub(r"\S*\d\S*", "", text)
    for pattern, replacement in _SYNONYMS.items():
        text = re.sub(rf"\b(?:{pattern})\b", replacement, text)
    return set(re.findall(r"[a-z]+", _FILLERS.sub("", text)))


def _is_misspelt(word: str, given: set[str]) -> bool:
    return bool(difflib.get_close_matches(word, given, cutoff=0.75))
