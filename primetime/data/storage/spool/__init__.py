"""The spool: segments of events on a collector's disk."""
