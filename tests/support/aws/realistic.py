"""An AWS endpoint with the documented behaviours that moto lacks."""

from collections.abc import Iterator

import pytest

from primetime.providers.ec2.resources import step_context
from tests.support.aws.moto_server import Moto
from tests.support.aws.pauses import shorten_pauses
from tests.support.aws.proxy import Proxy, proxy_before

# what an `up` and a `down` alone do not meet
RARE = {"past-start", "snapshot-in-use", "forgotten-machines", "token-of-deleted-volume"}


@pytest.fixture
def aws(moto: Moto, small_bundle: None, monkeypatch: pytest.MonkeyPatch) -> Iterator[Proxy]:
    shorten_pauses(monkeypatch)
    monkeypatch.setattr(step_context, "LONGEST_RETRY_S", 0.05)
    with proxy_before(moto.url) as proxy:
        monkeypatch.setenv("AWS_ENDPOINT_URL", proxy.url)
        yield proxy
