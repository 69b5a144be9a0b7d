"""A module of the project, which all deploys import."""

from pyinfra import host

TOP = "/srv/trial"
FAILS_ON_FIRST = 'test "$(hostname)" != box-1'


def is_first():
    return host.name == "box-1"


def step(label):
    """A command that adds a label to the order of both hosts, which share a clock."""
    return f'echo "$(date +%s%N) {label}" >>{TOP}/steps'
