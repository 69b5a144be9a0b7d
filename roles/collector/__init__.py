"""Collector: accepts events over HTTP, and acknowledges them when they are on disk."""

BUILT_IN = "collector"
