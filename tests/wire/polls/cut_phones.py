"""Both clients behind a network that the test cuts. cut_phone.mjs has the same methods."""

import http.client
import json
import subprocess
from pathlib import Path

from tests.support.python_client import load
from tests.support.waiting import wait_for

UP, OFFLINE, REQUESTS_LOST, ANSWERS_LOST = "up", "offline", "requests lost", "answers lost"


class BrowserPhone:
    name = "browser"

    def __init__(self, port):
        command = ["node", Path(__file__).with_name("cut_phone.mjs"), f"http://127.0.0.1:{port}"]
        self._node = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def call(self, *words):
        print(json.dumps(words), file=self._node.stdin, flush=True)
        return json.loads(self._node.stdout.readline())

    def close(self):
        self._node.kill()
        self._node.communicate()


class PythonPhone:
    name = "python"

    def __init__(self, port, outbox):
        self.network = UP
        module = load()
        module._connection = lambda *_: (_CutConnection(self, port), "/events", {"Connection": "close"})
        self._open = lambda: module.Client(f"http://127.0.0.1:{port}", str(outbox))
        self._client = self._open()

    def call(self, name, *values):
        return getattr(self, name)(*values)

    def close(self):
        self._client.close()

    def cut(self, way):
        self.network = way

    def vote(self, poll, user, choice, place, pos_ms):
        self._client.vote(poll, user, choice, place=place, pos_ms=pos_ms)

    def reload(self):
        self.close()
        self._client = self._open()

    def retry(self):
        client = self._client
        failures = client._failures
        client.refresh_token()  # which ends the pause
        wait_for(lambda: not client.waiting() or (self.network != UP and client._failures > failures), "a request")

    def report(self, poll, user):
        status = self._client.vote_status(poll, user)
        votes = [vote._asdict() for vote in self._client.votes(poll, user)]
        return status._asdict() | {"votes": votes, "vote": status.vote and status.vote._asdict()}


class _CutConnection(http.client.HTTPConnection):
    def __init__(self, phone, port):
        super().__init__("127.0.0.1", port)
        self._way = phone.network

    def connect(self):
        if self._way == OFFLINE:
            raise OSError("Network is unreachable")
        super().connect()

    def request(self, *request):
        if self._way == REQUESTS_LOST:
            raise TimeoutError
        super().request(*request)

    def getresponse(self):
        answer = super().getresponse()
        if self._way == ANSWERS_LOST:
            answer.close()
            raise TimeoutError
        return answer
