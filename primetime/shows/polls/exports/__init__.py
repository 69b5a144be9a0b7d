"""Writes a poll's votes and result for others to read."""
