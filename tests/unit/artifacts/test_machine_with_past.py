"""Programs get the user's mirrors and certificates, no other settings, and name a failure's cause."""

import os
import ssl
import subprocess

import pytest

import primetime
from primetime.artifacts import maven, programs
from primetime.certificates import own_authority
from primetime.core.downloads.download_errors import download_error, is_network_failure
from primetime.core.errors import PrimetimeError
from primetime.core.project_folder import git_checkout
from primetime.providers import doctor
from primetime.providers.doctor import prerequisites
from primetime.topology import as_processes, load


@pytest.mark.parametrize(
    ("line", "advice"),
    [
        ("E: Failed to fetch http://mirror/a.deb  401  Unauthorized", "sudo"),
        ("[ERROR] Could not transfer artifact a: status: 403 Forbidden", "login"),
        ("E: Failed to fetch http://mirror/a.deb  Temporary failure resolving 'mirror'", "connect"),
        ("after connection broken by 'NewConnectionError(': [Errno 111] Connection refused')'", "connect"),
        ("after connection broken by 'SSLError(1, '[SSL: CERTIFICATE_VERIFY_FAILED]')'", "authority"),
        ("[ERROR] transfer failed: the trustAnchors parameter must be non-empty", "authority"),
        ("OSError: [Errno 28] No space left on device", "disk"),
        ("ERROR: Could not find a version that satisfies the requirement a==1 (from versions: none)", "connect"),
    ],
)
def test_a_known_cause_is_shown_wherever_it_stands(line, advice):
    error = download_error("no", "\n".join([*map(str, range(20)), line, *map(str, range(20, 40))]))
    assert line in str(error) and advice in error.hint


@pytest.mark.parametrize("line", ["E: Unable to locate package a", "[ERROR] Could not resolve dependencies for a"])
def test_other_failures_are_not_blamed_on_the_connection(line):
    assert str(download_error("no", line)) == f"no ({line}): fix this, and run the command again"


def test_pip_s_retries_become_one_cause():
    retry = (
        "WARNING: Retrying (Retry(total={0}, connect=None, read=None, redirect=None, status=None)) after connection "
        "broken by 'NewConnectionError('<pip._vendor.urllib3.connection.HTTPSConnection object at 0x7f{0}>: Failed to "
        "establish a new connection: [Errno -3] Temporary failure in name resolution')': /simple/redis/"
    )
    output = "\n".join([*map(retry.format, range(5)), "ERROR: Could not find a version", "ERROR: No matching redis"])
    error = download_error("no", output)
    assert error.message.count("name resolution") == 1 and len(error.message) < 250
    assert "up --prepare" in error.hint


@pytest.mark.parametrize(
    ("output", "is_download"),
    [
        ("E: Failed to fetch http://mirror/a.deb  Temporary failure resolving 'mirror'", True),
        ("npm error code ECONNREFUSED\nnpm error syscall connect", True),
        ("Could not fetch specs from https://gems.example.org/", True),
        ("npm error code EUSAGE", False),
        ("curl: (7) Failed to connect to localhost port 80: Connection refused", False),
    ],
)
def test_a_failed_download_is_told_from_other_failures_of_a_build_or_a_host(output, is_download):
    assert is_network_failure(output) == is_download
    assert ("app build" in download_error("no", output, is_preparable=False).hint) >= is_download


def test_maven_gets_proxies_and_settings_but_no_agents_or_profiles(tmp_path, monkeypatch):
    (tmp_path / "mvn").write_text('#!/bin/sh\necho "$JAVA_HOME|$MAVEN_OPTS|$*"')
    (tmp_path / "mvn").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    monkeypatch.setenv("JAVA_HOME", "/uninstalled")
    monkeypatch.setenv("JAVA_TOOL_OPTIONS", "-javaagent:a.jar -Dhttps.proxyHost=proxy")
    monkeypatch.setenv("MAVEN_OPTS", "-Xmx1m")
    monkeypatch.setenv("MAVEN_ARGS", "-pl web -s /company.xml -Prelease")
    home, options, words = subprocess.check_output(maven.command(tmp_path), text=True).strip().split("|")
    properties = (tmp_path / options.partition(".json @")[2]).read_text()
    assert (home, properties, words) == ("", '"-Dhttps.proxyHost=proxy"\n', "-s /company.xml")


def test_maven_trusts_a_folder_of_authorities_and_never_none(tmp_path, monkeypatch):
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "missing"))
    monkeypatch.setenv("SSL_CERT_DIR", str(tmp_path))
    with pytest.raises(PrimetimeError, match="SSL_CERT_FILE"):
        maven.authorities()
    (tmp_path / "1234abcd.0").write_text(pem := own_authority.authority().pem)
    assert maven.authorities() == [ssl.PEM_cert_to_DER_cert(pem)]


@pytest.mark.parametrize("convert", [as_processes, lambda topology: topology], ids=["processes", "hosts"])
def test_an_old_release_is_sent_to_the_container(convert, tmp_path, monkeypatch):
    release = {"ID": "ubuntu", "ID_LIKE": "debian", "PRETTY_NAME": "Ubuntu 22.04", "UBUNTU_CODENAME": "jammy"}
    monkeypatch.setattr("platform.freedesktop_os_release", lambda: release)
    monkeypatch.setattr("shutil.which", lambda name, path=None: name != "gpg")
    monkeypatch.setattr(prerequisites, "KEYRING", str(tmp_path / "keyring.gpg"))
    monkeypatch.setenv("PRIMETIME_CACHE", str(tmp_path))
    with pytest.raises(PrimetimeError, match=r"(?s)Ubuntu 22\.04 is too old.*container"):
        doctor.require(convert(load("demo")), "demo", "demo")
    assert programs.JAVA.obstacle() == ""  # for servers and EC2
    release["UBUNTU_CODENAME"] = "noble"
    assert programs.SERVERS.obstacle() == prerequisites.image_obstacle() == ""
    assert "gpg" in prerequisites.missing_for("nspawn")


@pytest.mark.parametrize(("features", "value"), [("fp sve2 bti", "0"), ("fp sve sve2", None), ("fp", None)])
def test_openssl_ignores_a_processor_that_announces_sve2_without_sve(features, value, tmp_path, monkeypatch):
    monkeypatch.setattr(os, "environ", {})
    (tmp_path / "cpuinfo").write_text(f"Features\t: {features}\n")
    primetime._hide_false_sve2(tmp_path / "cpuinfo")
    assert os.environ.get("OPENSSL_armcap") == value  # noqa: SIM112


@pytest.mark.needs("git")
def test_a_new_file_is_noticed_in_the_hook_of_another_repository(tmp_path, monkeypatch):
    subprocess.run("git init -q && git config status.showUntrackedFiles no && touch a", shell=True, cwd=tmp_path)
    monkeypatch.setenv("GIT_DIR", "/another")
    assert git_checkout.is_dirty(tmp_path)
