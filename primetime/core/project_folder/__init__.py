"""The files and git checkout of a team's project."""
