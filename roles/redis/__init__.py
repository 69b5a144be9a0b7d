"""Redis: live counts of the show."""

BUILT_IN = "redis"
