"""Logs: stores the journals of all hosts on one host. Off unless a topology adds it."""

BUILT_IN = "logs"
