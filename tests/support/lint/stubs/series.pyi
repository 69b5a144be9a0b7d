"""The name under which the role monitoring installs this module beside showtimes.py."""

from primetime.core.shows.recurrence import *  # noqa: F403
