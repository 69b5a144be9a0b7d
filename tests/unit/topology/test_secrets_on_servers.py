"""Reading the secrets of servers from many threads."""

import time
from concurrent.futures import ThreadPoolExecutor

from primetime.topology.secrets.keys import Key
from primetime.topology.secrets.on_servers import ServerStore
from primetime.topology.secrets.store import Store


class SlowSite:
    """Counts how many surveys ran at once. Each would take a session of every server's sshd."""

    def __init__(self):
        self.running, self.most = [], 0

    def survey(self):
        self.running.append(None)
        time.sleep(0.2)
        self.most = max(self.most, len(self.running))
        self.running.pop()
        return []


def test_checks_that_ask_at_once_share_one_session_of_each_server(tmp_path):
    local, site = Store(tmp_path / "secrets", Key(tmp_path / "key")), SlowSite()
    local.set({"password": "its value"})
    with ThreadPoolExecutor(16) as pool:
        values = set(pool.map(lambda _: ServerStore(local, site, list).get("password").text, range(16)))
    assert (values, site.most) == ({"its value"}, 1)
