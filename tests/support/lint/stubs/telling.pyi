"""The name under which roles install this module beside a program of templates/."""

from primetime.agents.metrics_server import *  # noqa: F403
