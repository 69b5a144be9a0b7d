"""Reads streams of Kinesis, and sends their events to the collector on the same host, as a phone does.

Run as `python -m primetime.agents.stream_reader --config FILE`. Its checkpoint moves only after the collector's 204:
what is cut short is sent again, and the same bytes are the same event.
"""
