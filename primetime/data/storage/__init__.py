"""Formats and clients of stored data, for hosts and for the control machine."""

REDIS_PRIMARY = "primetime"  # the name under which Sentinels know the primary Redis
