"""Recognizes the events of rehearsals, drills and `seeded`, which are no data. They may share a show with real ones."""

from __future__ import annotations

from primetime.data.storage.tables import probe
from primetime.topology import Topology
from primetime.topology.shows.series import rehearsal_show

_MIDDLE = '","show":"[^"]*","pos_ms":[0-9]+,"user":"'
# In the plans for other tools, a viewer is named after the end of the id.
_OF_LOAD_PLAN = f'^[{{]"id":"[0-9A-Z]{{13}}([0-9A-Z]{{13}}){_MIDDLE}viewer-\\1"'
# The ids of our own generators end with a small number (ids.py).
_VIEWER = "viewer-[0-9a-z]{7,}|steady-[0-9]+|drill-[0-9a-f]{20}-[0-9]+"
_OF_GENERATOR = f'^[{{]"id":"[0-9A-Z]{{18}}00[0-9A-Z]{{6}}{_MIDDLE}({_VIEWER})"'
EVENT = f"{_OF_LOAD_PLAN}|{_OF_GENERATOR}"  # for Python and for `grep -E`


def list_shows(topology: Topology) -> list[str]:
    """The shows that have only invented events. A declared show may have real ones beside those of a rehearsal."""
    undeclared = {rehearsal_show(topology)} - set(topology.shows)
    return [*topology.seeded, *undeclared, probe.SHOW]
