"""The film of examples/frames has each frame once, wherever a worker dies, and whoever else sends pictures."""

import hashlib
import importlib
import itertools
import json
import random
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest import mock

import pytest
from botocore.client import BaseClient

from bench.ports import free_port
from tests.support.servers import frames

pytestmark = pytest.mark.release


class Died(BaseException):
    """A worker was killed: nothing of ours catches it."""


@pytest.fixture(scope="module")
def running(tmp_path_factory: pytest.TempPathFactory) -> Iterator[frames.Cloud]:
    with frames.cloud(tmp_path_factory.mktemp("cloud")) as cloud:
        yield cloud


@pytest.fixture(scope="module")
def application(running: frames.Cloud) -> Iterator[Any]:
    """The application's modules in this process."""
    names = ("cloud", "crowd", "film", "jobs", "moderation", "numbers", "pictures", "render", "web")
    with pytest.MonkeyPatch.context() as patch:
        for name, value in running.environment.items():
            patch.setenv(name, value)
        patch.syspath_prepend(frames.FOLDER)
        running.declare()
        yield SimpleNamespace(**{name: importlib.import_module(f"frames.{name}") for name in names})
        for name in [name for name in sys.modules if name.partition(".")[0] == "frames"]:
            del sys.modules[name]


@pytest.fixture
def film(application: Any) -> Any:
    """The same, with empty queues and an empty bucket."""
    cloud = application.cloud
    for name in frames.QUEUES:
        cloud.sqs().delete_queue(QueueUrl=cloud.queue(name))
        cloud.sqs().create_queue(QueueName=name)
    if stored_keys := cloud.keys(""):
        cloud.s3().delete_objects(Bucket=cloud.bucket(), Delete={"Objects": [{"Key": key} for key in stored_keys]})
    return application


def send(film: Any, number: int, by: str = "anna") -> str:
    """The picture of somebody for a frame, on its way; its digest."""
    content = film.pictures.jpeg(film.pictures.drawn(number, by))
    digest = hashlib.sha256(content).hexdigest()
    film.cloud.put(f"uploads/{digest}", content)
    film.cloud.send("resize", {"number": number, "picture": digest})
    return digest


def receive(film: Any, queue: str, hidden_s: int = 60) -> dict[str, Any] | None:
    url = film.cloud.queue(queue)
    answer = film.cloud.sqs().receive_message(QueueUrl=url, VisibilityTimeout=hidden_s)
    return next(iter(answer.get("Messages", [])), None)


def work(film: Any, queue: str, hidden_s: int = 60) -> bool:
    """One message as a worker does it, deleted last; whether there was one."""
    message = receive(film, queue, hidden_s)
    if message is None:
        return False
    headers = {"X-Message-Id": message["MessageId"]}
    client = film.jobs.app.test_client()
    answer = client.post(f"/jobs/{queue}", data=message["Body"], content_type="application/json", headers=headers)
    assert answer.status_code == 200, answer.get_data(as_text=True)
    film.cloud.sqs().delete_message(QueueUrl=film.cloud.queue(queue), ReceiptHandle=message["ReceiptHandle"])
    return True


@contextmanager
def dying(call: int, after: bool) -> Iterator[list[str]]:
    """The client ends before, or after, its `call`-th call; gives the calls that it made."""
    made: list[str] = []
    make = BaseClient._make_api_call

    def cut(client: Any, name: str, values: Any) -> Any:
        made.append(name)
        if len(made) == call and not after:
            raise Died
        answer = make(client, name, values)
        if len(made) == call:
            raise Died
        return answer

    with mock.patch.object(BaseClient, "_make_api_call", cut):
        yield made


def test_a_job_that_dies_at_any_call_is_done_once_by_the_next_worker(film: Any) -> None:
    numbers = itertools.count()
    cuts = 0
    for call in itertools.count(1):
        for after in (False, True):
            number = next(numbers)
            digest = send(film, number)
            with dying(call, after) as made:
                try:
                    work(film, "resize", hidden_s=0)
                    died = False
                except Died:
                    died, cuts = True, cuts + 1
            assert died or len(made) < call
            while work(film, "resize"):
                pass
            assert json.loads(film.cloud.get(f"frames/{number:06}"))["picture"] == digest
            assert len(film.cloud.keys(f"images/{digest}/")) == 3
            assert [each["number"] for each in film.film.recent()].count(number) == 1
            messages = drained(film, "judge")
            assert messages and {json.dumps(each) for each in messages} == {
                json.dumps({"number": number, "picture": digest})
            }
        if not died:
            break
    assert cuts == 18  # 9 calls: receive, get, three sizes, the commit, the last ten, the next queue, delete


def drained(film: Any, queue: str) -> list[Any]:
    """All that is in a queue, which is then empty."""
    found = []
    while message := receive(film, queue):
        found.append(json.loads(message["Body"]))
        film.cloud.sqs().delete_message(QueueUrl=film.cloud.queue(queue), ReceiptHandle=message["ReceiptHandle"])
    return found


def test_if_two_pictures_have_the_same_number_the_first_one_is_the_frame(film: Any) -> None:
    first, second = send(film, 7, "anna"), send(film, 7, "ben")
    while work(film, "resize"):
        pass
    client = film.web.app.test_client()
    fates = [frames.body(client.get(f"/frames/7/{digest}"))["is"] for digest in (first, second)]
    assert sorted(fates) == ["taken", "yours"]
    assert len(drained(film, "judge")) == 1
    assert len(film.film.recent()) == 1


def take_turn(film: Any) -> tuple[Any, dict[str, Any]]:
    client = film.web.app.test_client()
    return client, frames.body(client.post("/turns"))


def test_a_number_can_be_used_for_one_picture(film: Any) -> None:
    assert film.numbers.offer(1) == 1
    assert film.numbers.offer(1) == 0
    client, turn = take_turn(film)
    assert turn["number"] == 0 and "<svg" in turn["pose"]
    picture = film.pictures.jpeg(film.pictures.drawn(0, "anna"))
    answer = client.post("/pictures", data=picture, headers={"Authorization": f"Bearer {turn['token']}"})
    assert answer.status_code == 202
    assert work(film, "resize")
    assert frames.body(client.get(f"/frames/0/{frames.body(answer)['picture']}")) == {"is": "yours"}
    assert _waiting(film, "numbers") == 0


def _waiting(film: Any, queue: str) -> int:
    names = ["ApproximateNumberOfMessages", "ApproximateNumberOfMessagesNotVisible"]
    found = film.cloud.sqs().get_queue_attributes(QueueUrl=film.cloud.queue(queue), AttributeNames=names)
    return sum(int(each) for each in found["Attributes"].values())


@pytest.mark.parametrize("token", ["", "forged", "eyJudW1iZXIiOjF9.aaaa.bbbb"])
def test_a_picture_without_a_valid_number_is_refused(film: Any, token: str) -> None:
    client = film.web.app.test_client()
    picture = film.pictures.jpeg(film.pictures.drawn(0, "anna"))
    assert client.post("/pictures", data=picture, headers={"Authorization": f"Bearer {token}"}).status_code == 403
    assert _waiting(film, "resize") == 0


def test_what_is_no_picture_is_refused_at_once(film: Any) -> None:
    film.numbers.offer(1)
    client, turn = take_turn(film)
    for content in (b"", b"hello", b"\xff\xd8\xff\xe0" + b"0" * 100, b"<svg xmlns='http://www.w3.org/2000/svg'/>"):
        answer = client.post("/pictures", data=content, headers={"Authorization": f"Bearer {turn['token']}"})
        assert answer.status_code == 415


def test_a_number_whose_picture_cannot_be_read_is_offered_again(film: Any) -> None:
    whole = film.pictures.jpeg(film.pictures.drawn(3, "anna"))
    cut = whole[: len(whole) // 2]
    assert film.pictures.is_picture(cut)
    digest = hashlib.sha256(cut).hexdigest()
    film.cloud.put(f"uploads/{digest}", cut)
    film.cloud.send("resize", {"number": 3, "picture": digest})
    assert work(film, "resize")
    assert frames.body(film.web.app.test_client().get(f"/frames/3/{digest}")) == {"is": "refused"}
    assert drained(film, "numbers") == [{"number": 3}]


RESULT = {"number": 5, "picture": "a" * 64, "approved": True}


@pytest.mark.parametrize(
    ("key", "age_s", "status"),
    [("of the moderation", 0, 202), ("of somebody", 0, 403), ("of the moderation", 301, 403)],
    ids=["genuine", "forged", "old"],
)
def test_a_moderation_request_must_be_signed_and_new(
    film: Any, monkeypatch: pytest.MonkeyPatch, key: str, age_s: int, status: int
) -> None:
    body = json.dumps(RESULT).encode()
    monkeypatch.setenv("WEBHOOK_KEY", key)
    signed = film.moderation.signature(body, int(time.time()) - age_s)
    monkeypatch.setenv("WEBHOOK_KEY", frames.SECRETS["WEBHOOK_KEY"])
    client = film.web.app.test_client()
    assert client.post("/moderated", data=body, headers={"X-Signature": signed}).status_code == status
    assert drained(film, "collect") == ([RESULT] if status == 202 else [])


@pytest.mark.parametrize("signed", ["", ".", "1.", "²².aa", "99999999999999999.aa", "1784000000"])
def test_a_signature_of_another_shape_is_refused(film: Any, signed: str) -> None:
    headers = {"X-Signature": signed.encode().decode("latin-1")}
    assert film.web.app.test_client().post("/moderated", data=b"{}", headers=headers).status_code == 403


def test_a_call_that_comes_twice_is_one_approved_frame(film: Any) -> None:
    client, body = film.web.app.test_client(), json.dumps(RESULT).encode()
    signed = film.moderation.signature(body, int(time.time()))
    for _ in range(2):
        assert client.post("/moderated", data=body, headers={"X-Signature": signed}).status_code == 202
    while work(film, "collect"):
        pass
    assert film.film.approved() == {5: "a" * 64}


def test_each_judge_counts_once(film: Any) -> None:
    digest = send(film, 9)
    assert work(film, "resize")
    with mock.patch.object(film.moderation, "call") as called:
        job = {"number": 9, "picture": digest}
        film.moderation.judge(job)
        film.moderation.judge(job)
    assert len(film.cloud.keys("judged/000009/")) == 3
    assert [each.args[1]["approved"] for each in called.call_args_list] == [True, True]


def test_an_hour_has_one_film_although_several_hosts_start_it(film: Any) -> None:
    film.cloud.send("premiere", *[{"at": "2026-12-22T10:00:00Z"}] * 3)
    while work(film, "premiere"):
        pass
    assert drained(film, "render") == [{"at": "2026-12-22T10:00:00Z"}]


def test_an_hour_has_its_film_although_the_chosen_worker_died(film: Any) -> None:
    film.cloud.send("premiere", {"at": "2026-12-22T11:00:00Z"})
    with dying(2, after=True), pytest.raises(Died):
        work(film, "premiere", hidden_s=0)
    assert film.cloud.keys("premieres/") and drained(film, "render") == []
    assert work(film, "premiere")
    assert len(drained(film, "render")) == 1


def test_the_film_has_the_approved_frames_and_is_the_same_when_made_again(film: Any, tmp_path: Any) -> None:
    digest = send(film, 1)
    assert work(film, "resize")
    film.cloud.put(f"approved/000001-{digest}", b"")
    first = film.render.render(tmp_path, total=6)
    assert first["frames"] == 1
    assert film.render.render(tmp_path, total=6) == first
    client = film.web.app.test_client()
    part = client.get(f"/films/{first['film']}.mp4", headers={"Range": "bytes=4-7"})
    assert (part.status_code, part.get_data()) == (206, b"ftyp")


@pytest.mark.parametrize("number", [50, pytest.param(500, marks=pytest.mark.release)])
def test_workers_killed_at_any_moment_make_each_frame_once(
    film: Any, running: frames.Cloud, tmp_path: Path, number: int
) -> None:
    chance = random.Random(20261221)
    digests = {each: send(film, each, f"user {each}") for each in range(number)}
    port = free_port()
    environment = {**running.environment, "WEB_URL": f"http://127.0.0.1:{port}"}
    with ExitStack() as stack:
        stack.callback(frames.served(environment, "web", port).kill)
        mortal = []
        for host in range(2):
            port = free_port()
            mortal.append(frames.served(environment, "jobs", port))
            mortal.append(frames.worker(environment, tmp_path / f"{host}.toml", port, 4, "resize", "judge", "collect"))
        for each in mortal:
            stack.callback(each.kill)
        killed, deadline = 0, time.monotonic() + 5 * number + 300
        while sum(_waiting(film, queue) for queue in ("resize", "judge", "collect")):
            assert time.monotonic() < deadline, "jobs are left"
            time.sleep(chance.uniform(1, 2.5))
            if killed == number // 2:  # on a busy machine, a job may take longer than this
                continue
            victim = chance.choice(mortal)
            victim.kill()
            victim.start()
            killed += 1
    keys = film.cloud.keys
    commits = {each: json.loads(film.cloud.get(f"frames/{each:06}") or b"{}").get("picture") for each in range(number)}
    assert killed > 3
    assert commits == digests
    assert film.film.approved() == digests
    assert (len(keys("images/")), len(keys("recent/")), len(keys("judged/"))) == (3 * number, number, 3 * number)


def test_simulated_visitors_leave_a_quarter_of_the_frames(film: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    page = film.web.app.test_client()
    monkeypatch.setattr(
        film.crowd, "ask", lambda path, body, **headers: page.post(path, data=body, headers=headers).json
    )
    monkeypatch.setenv("CROWD", "100")
    film.numbers.offer()
    film.crowd.take_part({})
    assert film.crowd.on_offer() == 24 // 4
    assert "number" in page.post("/turns").json
