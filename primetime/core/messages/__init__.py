"""Builds text for operators: hints, progress and masked logs."""
