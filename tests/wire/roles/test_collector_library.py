"""batch.c accepts only what scanner.lua accepts, and the collector gives the same answers without it."""

import json
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from random import Random

import pytest

from primetime.core import notices
from primetime.core.paths import REPO, cache
from primetime.providers.processes import nodes
from primetime.topology import parse
from tests.support.fuzzing import batches
from tests.support.fuzzing.comparison import BY_BOTH, BY_NONE, acceptances
from tests.support.servers.collector_server import SHOW, VIEWER, collector, compact, event
from tests.support.servers.programs import nginx_folder
from tests.support.servers.tokens import by_python


def test_both_scanners_have_the_same_limits():
    assert all(result.startswith("both ") for result in acceptances(batches.at_limits(), nginx_folder()))
    assert set(acceptances(batches.at_limits(beyond=1), nginx_folder())) == {BY_NONE}


def test_both_scanners_agree_on_each_byte_at_each_position():
    results = acceptances(list(batches.with_each_byte()), nginx_folder())
    assert min(map(results.count, (BY_BOTH, BY_NONE, "both none none"))) > 1000


def test_both_scanners_agree_on_mutated_batches():
    chance = Random(1)
    valid = [batches.valid(chance) for _ in range(2000)]
    assert set(acceptances(valid, nginx_folder())) == {BY_BOTH}
    results = acceptances([batches.mutated(body, chance) for body in valid * 25], nginx_folder())
    assert min(map(results.count, (BY_BOTH, BY_NONE, "lua lua none"))) > 200


def test_usual_batches_up_to_the_largest_never_reach_the_lua_scanner():
    with collector() as server:
        server.stop()
        scanner = server.root / "lua/collector/scanner.lua"
        scanner.write_text(
            scanner.read_text().replace("\nreturn M", '\nM.scan = function() return nil, "Lua" end return M')
        )
        server.start()
        padding = server.settings.body_max_kb * 1024 - len(compact([event(data="")]))
        usual, largest = [event(data="é") for _ in range(10)], [event(data="x" * padding)]
        assert [server.post(usual).status, server.post(largest).status] == [204, 204]
        assert server.post(json.dumps(usual).encode()).text == "Lua\n"
        assert server.stored() == list(map(compact, usual + largest))


def test_batches_of_both_scanners_share_groups_and_keep_their_marks():
    sent = [[event(data="x" * number), event()] for number in range(200)]
    token = {"Authorization": f"Bearer {by_python('first', SHOW, VIEWER)}"}

    def send(number: int) -> int:
        body = compact(sent[number]) + b" " * (number % 3 == 0)
        return server.request("POST", "/events", body, **({} if number % 2 else token)).status

    with collector(tokens="marked") as server, ThreadPoolExecutor(16) as pool:
        (server.spool / "spool.P2").touch()
        assert set(pool.map(send, range(len(sent)))) == {204}
        assert sorted(server.stored()) == sorted(compact(each) for batch in sent for each in batch)
        unverified = {each for segment in server.segments() for each in segment.unverified}
        assert unverified == {compact(each) for batch in sent[1::2] for each in batch}


@pytest.mark.parametrize("replacement", [None, b"no library"])
def test_the_library_may_go_while_nginx_runs_and_lua_then_does_it_all(replacement):
    chance = Random(2)
    bodies = [batches.mutated(batches.valid(chance), chance) for _ in range(100)]
    with collector() as server:
        library = server.root / "libloops.so"
        library.unlink()
        if replacement:
            library.write_bytes(replacement)
        answers, stored = [server.post(body).text for body in bodies], server.stored()
        assert f"{library} (deleted)" in Path(f"/proc/{server.workers()[0]}/maps").read_text()
        server.stop()
        server.start()
        assert [server.post(body).text for body in bodies] == answers
        assert stored and server.stored() == stored * 2
        assert server.log.read_text().count("batches are validated in Lua") == 1


def test_processes_go_on_without_a_compiler_and_say_so(tmp_path, monkeypatch):
    nginx_folder()
    (tmp_path / "programs").symlink_to(cache() / "programs")
    for name, value in {"PRIMETIME_CACHE": str(tmp_path), "PIP_NO_INDEX": "1", "PIP_FIND_LINKS": str(tmp_path)}.items():
        monkeypatch.setenv(name, value)
    monkeypatch.setattr(nodes, "_compile_library", nodes._compile_library.__wrapped__)  # without its cache
    monkeypatch.setattr(notices, "send", (sent := []).append)
    head = "name: lone\nprovider: processes\nimage: bookworm\npartial: true\nshows: [quiz]\n"
    topology = parse(head + "groups: {edge: {roles: [collector], count: 1, memory_mb: 384}}", "lone.yml")
    nodes.fetch_programs(topology, lambda _: None)
    assert "are slower without their compiled library: pip could not" in sent[-1]


@pytest.mark.release
@pytest.mark.needs("libfuzzer")
def test_the_fuzzer_finds_no_fault_and_lua_agrees_on_its_corpus(tmp_path):
    command = [sys.executable, "-m", "tests.support.fuzzing", tmp_path, "-seed=1", "-runs=300000"]
    subprocess.run(command, cwd=REPO, check=True)
    corpus = [path.read_bytes() for path in (tmp_path / "corpus").iterdir()]
    assert {BY_BOTH, BY_NONE} <= set(acceptances(corpus, nginx_folder()))
