"""Work on several hosts runs at once, and its results do not depend on which host is faster."""

import gevent
import pytest
from gevent.event import Event
from pyinfra.context import ctx_host

from primetime.converge.each_host import on_each
from tests.support.waiting import TIMEOUT_S


def test_the_results_have_the_order_of_the_hosts_although_the_last_one_ends_first():
    last_has_run = Event()

    def work(host):
        if host == "b":
            last_has_run.set()
        assert last_has_run.wait(TIMEOUT_S)
        return ctx_host.get()

    assert list(on_each("ab", work).items()) == [("a", "a"), ("b", "b")]


def test_an_error_is_raised_when_all_hosts_have_ended(capsys):
    ended = []

    def work(host):
        if host == "a":
            raise OSError("lost")
        gevent.sleep(0.01)
        ended.append(host)

    with pytest.raises(OSError, match="lost"):
        on_each("ab", work)
    assert (ended, capsys.readouterr().err) == (["b"], "")
