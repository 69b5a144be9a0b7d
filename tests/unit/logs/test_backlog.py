"""`status` and `verify` show what a log sender reports."""

import json
import os
from dataclasses import replace
from types import SimpleNamespace

import pytest

from primetime.core.files import write_text
from primetime.inventory.service_health import Health, HostFile, examine
from primetime.logs import backlog
from primetime.topology import NodeSpec
from roles.logs import verify
from tests.support.log_store import inventory

NODE = NodeSpec("web-1", ("logs_sender",), 256)
SHOP = "/var/log/shop/*.log"


def described(metrics, **report):
    files = {backlog.METRICS: metrics, backlog.FILES: json.dumps(report)}
    return [each.describe() for each in backlog.find_behind([Health(NODE, files=files)])]


@pytest.mark.parametrize("metrics", ["", "damaged", "primetime_logs_unsent_bytes 7\n", f"{backlog.OLDEST} 55\n"])
def test_a_short_or_unknown_delay_is_not_shown(metrics):
    assert described(metrics) == []


def test_a_sender_that_is_behind_is_shown_with_the_age_and_any_known_cause():
    behind = "logs of web-1 are behind: the oldest unsent byte is 5 m old"
    assert described(f"{backlog.OLDEST} 300\n") == [behind]
    assert described(f"{backlog.OLDEST} 300\n", waits_for_room=True) == [
        f"{behind}, and its log files wait for the log store's archive"
    ]


def test_files_are_read_with_the_login_of_status_and_only_on_their_group_s_hosts(tmp_path, monkeypatch):
    ssh = 'while [ "$2" != -- ]; do shift; done; exec sh -c "$3"'
    for name, script in {"ssh": ssh, "systemctl": "echo active", "ss": ""}.items():
        write_text(tmp_path / name, f"#!/bin/sh\n{script}\n", mode=0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    (tmp_path / "report").write_text("text")
    files = [
        HostFile(group, str(tmp_path / name)) for group, name in [("logs_sender", "report"), ("logs_sender", "no")]
    ]
    cluster = inventory()
    node = replace(cluster.topology.nodes[0], groups=("logs_sender",))
    assert examine(cluster, node, (), files).files == {files[0]: "text"}
    assert examine(cluster, replace(node, groups=()), (), files).files == {}


def check(unreadable, counts=None):
    reports = {"unreadable.json": unreadable}
    if counts is not None:
        reports["files.json"] = {"names": {name: {"path": SHOP, "files": count} for name, count in counts.items()}}

    def file(path):
        name = path.removeprefix(f"{verify.REPORTS}/")
        return SimpleNamespace(exists=name in reports, content_string=json.dumps(reports.get(name)))

    node = SimpleNamespace(groups=NODE.groups, data={"logs_sender_files": {"shop": {"path": SHOP}}})
    return verify.test_can_read_the_declared_files(SimpleNamespace(file=file), node)


def test_verify_counts_the_files_of_each_name_and_only_notes_a_path_without_any():
    note = check({}, {"shop": 3, "typo": 0})
    assert note == f"shop matches 3 log files; typo matches no log file yet: check its path {SHOP}"


def test_verify_passes_with_a_sender_of_version_0_9():
    assert check({}) == ""


@pytest.mark.parametrize(("reason", "is_about_rights"), [("It is a folder", False), ("Permission denied", True)])
def test_verify_fails_with_the_path_and_the_fitting_advice(reason, is_about_rights):
    with pytest.raises(AssertionError, match=f"'/var/log/shop': {reason}") as failure:
        check({"/var/log/shop": reason}, {"shop": 0})
    assert ("group adm" in str(failure.value)) == is_about_rights
