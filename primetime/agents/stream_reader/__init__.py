"""Reads Kinesis streams, and posts their events to the collector on the same host.

Run as `python -m primetime.agents.stream_reader --config FILE`. A checkpoint advances only after the collector's 204.
Events of an interrupted page are sent again; they have the same bytes, so they are stored once.
"""
