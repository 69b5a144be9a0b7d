"""Reads users' files, numbers, times, YAML and metrics."""
