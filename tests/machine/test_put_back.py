"""Services get files that parse and cannot start, while phones send to two collectors. Each answers afterwards.

The tests share their hosts. Each one takes its mistake back.
"""

import http.client
import json
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest

from primetime.converge.put_back.kept_files import FOLDER
from primetime.core.paths import REPO
from roles.collector.settings import Collector
from roles.monitoring.settings import Monitoring
from tests.support import counter_role
from tests.support.docs.shown_output import assert_shown
from tests.support.projects import Project
from tests.support.servers.collector_server import event
from tests.support.waiting import CLUSTER_S, LostEvent, wait_for

pytestmark = pytest.mark.release

NAME = "test-put-back"
NODES = ("edge-1", "edge-2", "box-1")
EDGES = ("10.72.1.11", "10.72.1.12")
BOX = "10.72.1.13"
TOPOLOGY = f"""\
name: {NAME}
provider: nspawn
image: bookworm
network: 10.72.1.0/24
shows: [quiz]
partial: true
groups:
  edge:
    roles: [collector, shipper, redis, redis/sentinel, zookeeper]
    count: 2
    memory_mb: 768
    addresses: [{", ".join(EDGES)}]
  box:
    roles: [redis/sentinel, zookeeper, warehouse, monitoring, counter]
    count: 1
    memory_mb: 1280
    addresses: [{BOX}]
"""
DECLARATION = f"inventories/{NAME}.yml"
PUT_BACK = "Its last working files were put back, and it runs on them."
REDIS_CONF = "/etc/primetime/redis/redis.conf"
COUNTER_UNIT = "templates/counter/primetime-counter.service.j2"
MISSING_LIBRARY = "settings: {warehouse_properties: {shared_preload_libraries: pg_cron}}"


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    project = Project(tmp_path_factory.mktemp("project"), REPO / "bin")
    project.write("primetime.toml", f'topology = "{NAME}"')
    counter_role.add(project.folder)
    project.write(DECLARATION, TOPOLOGY)
    try:
        project.shell("primetime up --yes && primetime converge")
        yield project
    finally:
        project.shell(f"primetime down -t {NAME} --yes --purge")


def request(address, port, path, body=None):
    """The status and the body of an answer, or 0 if there is none."""
    connection = http.client.HTTPConnection(address, port, timeout=30)
    try:
        connection.request("POST" if body else "GET", path, body, {"Content-Type": "application/json"})
        answer = connection.getresponse()
        return answer.status, answer.read().decode()
    except OSError, http.client.HTTPException:
        return 0, ""
    finally:
        connection.close()


@pytest.fixture(scope="module", autouse=True)
def acknowledged(project):
    """Collector → the ids that it has acknowledged so far."""
    ids = {address: [] for address in EDGES}
    ended = threading.Event()

    def send(address):
        while not ended.wait(0.1):
            sent = event(show="quiz")
            if request(address, Collector.port, "/events", json.dumps([sent]))[0] == 204:
                ids[address].append(sent["id"])

    with ThreadPoolExecutor() as pool:
        senders = [pool.submit(send, address) for address in EDGES]
        yield ids
        ended.set()
    for sender in senders:
        sender.result()


def on(project, node, command):
    return project.shell(f'primetime ssh -q {node} -- "$COMMAND"', COMMAND=command).stdout.strip()


@contextmanager
def edited(project, name, old, new):
    """A file of the project with a mistake. A built-in template is copied first."""
    file = project.folder / name
    is_own = file.exists()
    text = (file if is_own else REPO / name).read_text()
    assert old in text
    project.write(name, text.replace(old, new, 1))
    try:
        yield
    finally:
        file.write_text(text) if is_own else file.unlink()


def declaring(project, line):
    return edited(project, DECLARATION, "groups:", f"{line}\ngroups:")


def halting(project):
    """A converge is killed after the team's role has written its program."""
    kill = "python.call(function=lambda: os.kill(os.getpid(), 9))"
    halt = f"    import os\n    from pyinfra.operations import python\n    {kill}\n    systemd_unit.keep("
    return edited(project, "roles/counter/deploy.py", "    systemd_unit.keep(", halt)


def fail_to_converge(project):
    """Host → the text of its failure."""
    result = json.loads(project.shell("primetime converge --json", 1).stdout)
    return {failure["host"]: failure["said"] for failure in result["failed"]}


def pending(project):
    changes = json.loads(project.shell("primetime converge --dry-run --json").stdout)["changes"]
    return {(change["node"], change["operation"]) for change in changes}


def prometheus_has_its_file(project):
    url = f"http://{BOX}:{Monitoring.prometheus_port}/metrics"
    fetch = f"import urllib.request; print(urllib.request.urlopen('{url}').read().decode())"
    return "\nprometheus_config_last_reload_successful 1" in on(project, "box-1", f'python3 -c "{fetch}"')


def test_postgresql_starts_again_without_a_missing_library_and_the_change_stays_pending(project):
    with declaring(project, MISSING_LIBRARY):
        error = project.shell("primetime converge", 1).stderr
        assert on(project, "box-1", "primetime-psql -Atc 'SELECT 1'") == "1"
        assert ("box-1", "Warehouse | Write postgresql.conf") in pending(project)
        assert "warehouse_properties" in project.shell("primetime plan").stdout
    assert_shown("docs/run/change.md", error, "pg_cron")
    assert error.count('could not access file "pg_cron"') == 1


@pytest.mark.parametrize(
    ("name", "cause"),
    [
        ("session_preload_libraries", 'could not access file "nothing"'),
        ("ssl_ciphers", "could not set the cipher list"),
    ],
)
def test_postgresql_gets_its_file_back_after_a_reload_that_it_refuses_or_that_ends_all_logins(project, name, cause):
    with declaring(project, f"settings: {{warehouse_properties: {{{name}: nothing}}}}"):
        error = fail_to_converge(project)["box-1"]
    assert "does not reload" in error and cause in error and PUT_BACK in error
    assert on(project, "box-1", f"primetime-psql -Atc 'SHOW {name}'") != "nothing"


def test_redis_starts_again_and_the_next_one_in_turn_stays_untouched(project):
    look = f"systemctl show -P MainPID primetime-redis; stat -c '%U %a %y' {REDIS_CONF}; sha1sum {REDIS_CONF}"
    before = {node: on(project, node, look).splitlines() for node in ("edge-1", "edge-2")}
    with declaring(project, "settings: {redis_extra_lines: [loadmodule /nowhere.so]}"):
        [(failed, error)] = fail_to_converge(project).items()
    [waiting] = before.keys() - {failed}
    assert "nowhere.so" in error and PUT_BACK in error and waiting in error
    assert on(project, waiting, look).splitlines() == before[waiting]
    assert on(project, failed, look).splitlines()[1:] == before[failed][1:]
    assert on(project, failed, "primetime-redis-cli ping") == "PONG"


def test_one_zookeeper_starts_again_and_the_others_stay_untouched(project):
    look = "systemctl show -P MainPID primetime-zookeeper; sha1sum /etc/primetime/zookeeper/zoo.cfg"
    before = {node: on(project, node, look).splitlines() for node in NODES}
    with declaring(project, "settings: {zookeeper_properties: {serverCnxnFactory: NoSuchFactory}}"):
        [(failed, error)] = fail_to_converge(project).items()
    assert "zoo.cfg" in error and "NoSuchFactory" in error and PUT_BACK in error
    after = {node: on(project, node, look).splitlines() for node in NODES}
    assert after.pop(failed)[1] == before.pop(failed)[1]
    assert after == before


def test_a_collector_starts_again_without_a_taken_port_and_the_next_one_stays_untouched(project, acknowledged):
    wait_for(lambda: all(acknowledged.values()), "both collectors acknowledge events")
    with edited(project, "templates/collector/nginx.conf.j2", "    server {", "    server {\n        listen 22;"):
        failures = fail_to_converge(project)
    assert failures.keys() == {"edge-1"}
    assert "bind() to 0.0.0.0:22 failed" in failures["edge-1"]
    assert PUT_BACK in failures["edge-1"]
    assert "Not restarted, and with the earlier files again: edge-2" in failures["edge-1"]
    counts = {address: len(ids) for address, ids in acknowledged.items()}
    wait_for(lambda: all(len(acknowledged[each]) > counts[each] for each in EDGES), "both acknowledge events again")


def test_a_collector_without_workers_gets_its_files_back_and_the_next_one_stays_untouched(project):
    look = "systemctl show -P MainPID primetime-collector"
    before = on(project, "edge-2", look)
    with edited(project, "templates/collector/nginx.conf.j2", "{{ collector.worker_connections }}", "2000000000"):
        failures = fail_to_converge(project)
    assert failures.keys() == {"edge-1"}
    assert "port 8080 does not answer" in failures["edge-1"] and PUT_BACK in failures["edge-1"]
    assert on(project, "edge-2", look) == before
    assert [request(address, Collector.port, "/ready")[0] for address in EDGES] == [200, 200]


def test_promtool_tests_a_setting_before_any_change(project):
    with declaring(project, "settings: {monitoring_remote_write: 'http://127.0.0.1:9090/100%/write'}"):
        error = project.shell("primetime converge", 2).stderr
    assert "promtool refuses the new" in error


def test_prometheus_gets_back_the_file_that_it_refuses_in_a_reload(project):
    with edited(project, "templates/monitoring/prometheus.yml.j2", '["{{ rules }}"]', "[/etc/hostname]"):
        error = fail_to_converge(project)["box-1"]
    assert "prometheus.yml" in error and "/etc/hostname" in error and PUT_BACK in error
    assert prometheus_has_its_file(project)


def test_prometheus_starts_again_on_its_earlier_unit(project):
    with edited(project, "templates/monitoring/primetime-prometheus.service.j2", "--log.level", "--log.levle"):
        error = fail_to_converge(project)["box-1"]
    assert "log.levle" in error and PUT_BACK in error
    assert wait_for(lambda: prometheus_has_its_file(project))


def test_a_team_s_role_gets_its_program_back(project):
    with edited(project, "templates/counter/counter.py", "import socket", "import sokcet"):
        error = fail_to_converge(project)["box-1"]
    assert "/opt/primetime/bin/counter" in error and "No module named 'sokcet'" in error and PUT_BACK in error
    assert on(project, "box-1", "systemctl is-active primetime-counter") == "active"


def test_the_next_converge_puts_back_what_an_interrupted_one_has_written(project):
    with edited(project, "templates/counter/counter.py", "import socket", "import sokcet"):
        with halting(project):
            project.shell("primetime converge", 1)
        on(project, "box-1", "systemctl restart primetime-counter || true")  # as a reboot would
        error = fail_to_converge(project)["box-1"]
    assert "No module named 'sokcet'" in error and PUT_BACK in error
    assert on(project, "box-1", "systemctl is-active primetime-counter") == "active"


def test_a_slow_start_is_no_failure(project):
    with edited(project, COUNTER_UNIT, "ExecStart=", "ExecStartPre=/bin/sleep 8\nExecStart="):
        project.shell("primetime converge")
    changes = json.loads(project.shell("primetime converge --json").stdout)["changes"]
    assert [change["operation"].removeprefix("Counter | ") for change in changes] == [
        "Write the unit of counter",
        "Read the changed unit of counter",
        "Restart counter on its new program or unit",
    ]


def test_plain_pyinfra_puts_files_back_too(project):
    project.write("inventory.py", "from primetime.inventory import pyinfra_groups\nglobals().update(pyinfra_groups())")
    command = f"cd {REPO} && {sys.executable} -m pyinfra -y {project.folder}/inventory.py deploy.py --limit box-1"
    with declaring(project, MISSING_LIBRARY):
        done = project.shell(command, 1, PRIMETIME_PROJECT=str(project.folder), PYTHONPATH=str(REPO))
    assert PUT_BACK in done.stderr
    assert on(project, "box-1", "primetime-psql -Atc 'SELECT 1'") == "1"


def test_in_the_end_nothing_is_pending_or_kept(project):
    assert pending(project) == set()
    assert [on(project, node, f"ls {FOLDER} 2>/dev/null || true") for node in NODES] == [""] * 3


def test_the_copies_go_with_their_role(project):
    with edited(project, "templates/counter/counter.py", "import socket", "import sokcet"), halting(project):
        fail_to_converge(project)
    assert on(project, "box-1", f"ls {FOLDER}") == "primetime-counter"
    project.edit(DECLARATION, ", counter]", "]")
    project.shell("primetime converge")
    assert on(project, "box-1", f"ls -d {FOLDER} 2>/dev/null || true") == ""


def test_every_acknowledged_id_is_stored(project, acknowledged):
    assert all(acknowledged.values())
    wanted = {each for ids in acknowledged.values() for each in list(ids)}

    def all_are_stored():
        return wanted <= set(on(project, "box-1", "primetime-psql -Atc 'SELECT id FROM events'").split())

    wait_for(all_are_stored, "all acknowledged ids are in the warehouse", CLUSTER_S, LostEvent)
