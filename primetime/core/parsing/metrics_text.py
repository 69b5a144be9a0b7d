"""Parses metrics in Prometheus' text format."""

import re

SAMPLE = re.compile(r"([a-zA-Z_:][a-zA-Z0-9_:]*(?:\{.*\})?) (\S+)")


def read(text: str) -> dict[str, float]:
    """Parse samples. Raises ValueError for an invalid line."""
    samples = {}
    for line in re.split(r"\r?\n", text):  # a label may have Unicode's other line ends
        if not line or line.startswith("#"):
            continue
        matched = SAMPLE.fullmatch(line)
        if not matched:
            raise ValueError(f"not a sample: {line}")
        samples[matched[1]] = float(matched[2])
    return samples
