"""The pages work in a browser that blocks cookies and storage."""

import pytest

from primetime.core.paths import REPO
from primetime.shows.stage.phone_votes import Audience
from tests.support.browser import ENGINES
from tests.support.polls import Operator, Shipper
from tests.support.servers.collector_server import SHOW, collector
from tests.support.servers.redis_server import RedisServer
from tests.support.servers.stage import stage
from tests.support.servers.static_files import served
from tests.support.stage_page import open_, text
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release  # needs browsers


@pytest.fixture(scope="module")
def shared_browser(engine, tmp_path_factory):
    with ENGINES[engine](tmp_path_factory.mktemp(engine) / "profile", storage=False) as driver:
        yield driver


def vote(browser, url, status, words):
    browser.get(url)
    assert browser.execute_script("try { localStorage.probe = 1 } catch { return 'blocked' }") == "blocked"
    wait_for(lambda: browser.find_elements("css selector", "button:enabled:not(#listen)"), "the choices")[0].click()
    wait_for(lambda: words in text(browser, status), words)


def test_the_demo_is_live_and_takes_a_vote(browser):
    with collector() as server, stage(audience=Audience(SHOW, [("127.0.0.1", server.settings.port)])) as running:
        open_(browser, running)
        vote(browser, f"http://127.0.0.1:{running.port}/vote", "said", "is saved")
        assert len(set(server.stored())) == 1


def test_both_examples_take_a_vote(browser, tmp_path, request):
    redis = RedisServer(tmp_path)
    request.addfinalizer(redis.kill)
    with served(REPO) as origin, collector(origins=(origin,)) as server:
        operator, query = Operator(redis), f"?collector=http://127.0.0.1:{server.settings.port}&poll=final"
        operator.open()
        Shipper(server.spool, operator.hbase, redis).publish()
        vote(browser, f"{origin}/examples/quiz/{query}", "status", "is saved")
        vote(browser, f"{origin}/clients/javascript/example.html{query}", "state", "Your vote for a: saved")
        assert len(set(server.stored())) == 2
