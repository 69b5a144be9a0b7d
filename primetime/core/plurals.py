"""Numbers with their nouns."""


def plural(number: int, noun: str) -> str:
    """`1 event`, `1,200 events`. The noun's plural must end in a plain s."""
    return f"{number:,} {noun}{'' if number == 1 else 's'}"
