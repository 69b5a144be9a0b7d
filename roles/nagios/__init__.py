"""Nagios: checks each endpoint and shows the results on a page with a login. Off unless a topology adds it."""

BUILT_IN = "nagios"
