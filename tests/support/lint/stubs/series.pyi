"""The name under which the role monitoring installs this module beside showtimes.py."""

from primetime.core.recurrence import *  # noqa: F403
