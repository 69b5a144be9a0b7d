"""The probe of a sandbox, without privileges, in a network namespace that has no default route and leads nowhere."""

import shlex
import subprocess
from ast import literal_eval

import pytest

from primetime.verify.sandbox import NAMES, NOWHERE, PROBE

LINK = "ip link add one type veth peer name other; ip address add 10.9.9.9/24 dev one; ip link set one up"
FILTER = "nft 'add table inet t; add chain inet t out { type filter hook output priority 0; policy drop; }'"


@pytest.mark.parametrize(
    ("network", "did"),
    [(LINK, [f"sent to {NOWHERE}:{NAMES}"]), (f"{LINK}; {FILTER}", []), ("true", [])],
    ids=["open", "filtered", "no network"],
)
def test_a_missing_route_does_not_count_as_a_filter(network, did):
    asked = {"system": [], "others": [], "beyond": [], "connect": [], "send": [[NOWHERE, NAMES]]}
    probe = shlex.join(["setpriv", "--reuid=65534", "/usr/bin/python3", "-IS", "-c", f"asked = {asked}{PROBE}"])
    output = subprocess.check_output(["unshare", "--net", "sh", "-ec", f"{network}; {probe}"], text=True)
    assert literal_eval(output)[0] == did
