"""The worker of an app's queues with moto as SQS: no message is lost, and none is handled twice without need."""

import json
import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import pytest

from primetime.agents.worker.config import Config, Queue
from primetime.agents.worker.consumer import Consumer
from primetime.agents.worker.job import Process, Request
from primetime.core.paths import REPO
from primetime.drivers.aws.sqs import Message, QueuesDriver
from tests.support.servers import frames
from tests.support.waiting import wait_for

pytestmark = pytest.mark.release


class App:
    """An app's worker process: `does` is called with each message, and returns a status."""

    def __init__(self, does: Callable[[dict[str, Any]], int]) -> None:
        self.got: list[dict[str, Any]] = []
        self.tries: list[int] = []
        self.ready = True
        app = self

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                message = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
                app.got.append(message)
                app.tries.append(int(self.headers["X-Message-Try"]))
                self._answer(does(message))

            def do_GET(self) -> None:
                self._answer(200 if app.ready else 503)

            def _answer(self, status: int) -> None:
                self.send_response(status)
                self.send_header("Content-Length", "0")
                self.end_headers()

            def log_message(self, *words: Any) -> None:
                pass

        self.server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.server.daemon_threads = True
        self.url = f"http://127.0.0.1:{self.server.server_port}"


@contextmanager
def serving(does: Callable[[dict[str, Any]], int] = lambda message: 200) -> Iterator[App]:
    app = App(does)
    threading.Thread(target=app.server.serve_forever, daemon=True).start()
    try:
        yield app
    finally:
        app.server.shutdown()
        app.server.server_close()


@pytest.fixture(scope="module")
def cloud(tmp_path_factory: pytest.TempPathFactory) -> Iterator[frames.Cloud]:
    with frames.cloud(tmp_path_factory.mktemp("cloud")) as running:
        yield running


@pytest.fixture
def queues(cloud: frames.Cloud, monkeypatch: pytest.MonkeyPatch) -> QueuesDriver:
    for name, value in cloud.environment.items():
        monkeypatch.setenv(name, value)
    return QueuesDriver()


_number = iter(range(1000))


def made(queues: QueuesDriver, visible_after_s: int = 60, tries: int = 0, **more: Any) -> Queue:
    """A queue of a test's own."""
    name = f"jobs-{next(_number)}"
    dead = queues.attributes(queues.create_queue(f"{name}-dead", 60, {}))["QueueArn"] if tries else ""
    return Queue(name, queues.create_queue(name, visible_after_s, {}, tries, dead), visible_after_s, **more)


@contextmanager
def taking(
    queues: QueuesDriver, queue: Queue, app: str, at_once: int = 1, release: Path = Path()
) -> Iterator[Consumer]:
    consumer = Consumer(Config(app, release / "slots", release / "worker.json", at_once, 0, (queue,)), queues)
    consumer.run()
    try:
        yield consumer
    finally:
        consumer.end(0)


def left(queues: QueuesDriver, queue: Queue) -> tuple[int, int]:
    """(waiting, with a worker)."""
    found = queues.attributes(queue.url)
    return int(found["ApproximateNumberOfMessages"]), int(found["ApproximateNumberOfMessagesNotVisible"])


def test_a_job_longer_than_its_timeout_is_done_once(queues: QueuesDriver) -> None:
    queue = made(queues, visible_after_s=2)
    done: list[float] = []

    def slow(message: dict[str, Any]) -> int:
        time.sleep(5)
        done.append(time.monotonic())
        return 200

    with serving(slow) as app, taking(queues, queue, app.url, at_once=2):
        queues.send(queue.url, "{}")
        wait_for(lambda: bool(done), "the end of the job")
        wait_for(lambda: left(queues, queue) == (0, 0), "an empty queue")
    assert len(app.got) == 1


def test_a_message_whose_job_fails_is_retried_and_ends_as_a_dead_letter(queues: QueuesDriver) -> None:
    queue = made(queues, tries=2)
    with serving(lambda message: 500) as app, taking(queues, queue, app.url):
        queues.send(queue.url, '{"a": 1}')
        dead = queues.find_queue(f"{queue.name}-dead")
        assert dead
        wait_for(lambda: queues.attributes(dead)["ApproximateNumberOfMessages"] == "1", "a dead letter")
    assert app.tries == [1, 2]


def test_a_stopping_worker_lets_its_job_finish(queues: QueuesDriver) -> None:
    queue, begun, may_end = made(queues), threading.Event(), threading.Event()

    def patient(message: dict[str, Any]) -> int:
        begun.set()
        may_end.wait()
        return 200

    with serving(patient) as app, taking(queues, queue, app.url) as consumer:
        queues.send(queue.url, "{}")
        queues.send(queue.url, "{}")
        begun.wait()
        threading.Timer(1, may_end.set).start()
        assert consumer.end(within_s=60)
        assert left(queues, queue) == (1, 0)
    assert len(app.got) == 1


def test_the_message_of_a_job_that_does_not_finish_in_time_is_returned(queues: QueuesDriver) -> None:
    queue, begun, never = made(queues, visible_after_s=600), threading.Event(), threading.Event()

    def endless(message: dict[str, Any]) -> int:
        begun.set()
        never.wait(60)
        return 200

    with serving(endless) as app, taking(queues, queue, app.url) as consumer:
        queues.send(queue.url, "{}")
        begun.wait()
        assert not consumer.end(within_s=0)
        assert left(queues, queue) == (1, 0)
        never.set()


def test_no_message_is_received_while_the_app_is_down(queues: QueuesDriver) -> None:
    queue = made(queues)
    with serving() as app:
        app.ready = False
        with taking(queues, queue, app.url):
            queues.send(queue.url, "{}")
            time.sleep(2)
            assert left(queues, queue) == (1, 0)
            app.ready = True
            wait_for(lambda: left(queues, queue) == (0, 0), "an empty queue")
        assert app.tries == [1]


def script(folder: Path, text: str) -> Path:
    """A release with one process, `job`."""
    program = folder / "slots" / "blue" / "run" / "job"
    program.parent.mkdir(parents=True)
    program.write_text(f"#!/bin/sh\n{text}\n")
    program.chmod(0o755)
    (folder / "worker.json").write_text('{"serving": "blue"}')
    return folder


def test_a_process_of_the_release_gets_the_message_and_the_declared_variables(
    queues: QueuesDriver, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PYTHONPATH", "declared")
    queue = made(queues, process="job")
    release = script(tmp_path, f'{{ cat; echo " $MESSAGE_TRY $PYTHONPATH."; }} > {tmp_path}/got')
    with taking(queues, queue, "", release=release):
        queues.send(queue.url, '{"a": 1}')
        wait_for(lambda: left(queues, queue) == (0, 0), "an empty queue")
    assert (tmp_path / "got").read_text() == '{"a": 1} 1 declared.\n'


def test_the_worker_s_unit_has_no_variable_of_its_own_that_a_job_would_inherit() -> None:
    unit = (REPO / "templates/app/primetime-app-jobs.service.j2").read_text()
    assert "\nEnvironment=" not in unit
    assert "ExecStart={{ python }} -E " in unit  # or a declared PYTHONPATH would reach its own imports


def test_a_process_that_fails_or_is_stopped_keeps_its_message(queues: QueuesDriver, tmp_path: Path) -> None:
    queue = made(queues, process="job", visible_after_s=600)
    release = script(tmp_path, f"echo $$ >> {tmp_path}/began; [ $MESSAGE_TRY = 2 ] || exit 1; sleep 600")
    with taking(queues, queue, "", release=release) as consumer:
        queues.send(queue.url, "{}")
        began = tmp_path / "began"
        wait_for(lambda: began.exists() and len(began.read_text().split()) == 2, "the second try")
        assert not consumer.end(within_s=0)
        wait_for(lambda: left(queues, queue) == (1, 0), "the returned message")  # SQS' counts are approximate
    assert not Path(f"/proc/{began.read_text().split()[1]}").exists()


def test_the_program_sends_scheduled_messages_and_stops_with_systemd(queues: QueuesDriver, tmp_path: Path) -> None:
    queue = made(queues, every_s=3600)
    with serving() as app:
        config = tmp_path / "worker.toml"
        config.write_text(
            f'app = "{app.url}"\nrelease = "/none"\nserving = "/none"\nat_once = 1\ndrain_s = 5.0\n'
            f'[queues.{queue.name}]\nurl = "{queue.url}"\nvisible_after_s = 60\nevery_s = 3600\n'
        )
        command = [sys.executable, "-m", "primetime.agents.worker", "--config", str(config)]
        environment = {**os.environ, "PYTHONPATH": str(REPO)}
        with frames.ended(subprocess.Popen(command, env=environment, text=True)) as process:
            wait_for(lambda: bool(app.got), "the message of this hour")
            process.send_signal(signal.SIGTERM)
            assert process.wait(30) == 0
    assert [each["at"][-7:] for each in app.got] == [":00:00Z"]


def test_a_job_that_is_aborted_while_it_starts_does_not_go_on(tmp_path: Path) -> None:
    queue, message = Queue("jobs", "", 60, process="job"), Message(id="1", receipt="", body="{}", tries=1)
    release = script(tmp_path, "cat")
    config = Config("", release / "slots", release / "worker.json", 1, 0, (queue,))
    with serving() as app:
        jobs = [Process(config, queue, message), Request(app.url, queue, message)]
        for job in jobs:
            job.end()
        assert [job.run() for job in jobs] == ["job ended with -9", "the job was aborted"]
    assert app.got == []
