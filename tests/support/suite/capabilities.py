"""Privileges and programs that tests need. Without them a test is skipped, or fails with `--hosts` and `--release`."""

import os
import shutil
import subprocess
import sys
from functools import cache
from typing import NoReturn

import pytest

from primetime.core.paths import REPO
from primetime.providers.doctor import prerequisites

LACKS = "this machine lacks "
# Name → (description, a command that succeeds if it is there). The user id says too little: see root in a container.
PROBES = {
    "users": ("the right to act as other users", "[ $(id -u) = 0 ] && setpriv --reuid 65534 true"),
    "mount": ("the right to mount", "unshare --mount mount -t tmpfs tmpfs /tmp"),
    "namespaces": ("the right to create namespaces", "unshare --net --pid --mount-proc --fork true"),
    "raw": ("raw sockets", "\"$0\" -c 'from socket import *; socket(AF_INET, SOCK_RAW, IPPROTO_UDP)'"),
    "landlock": ("Landlock", "\"$0\" -c 'import ctypes; assert ctypes.CDLL(None).syscall(444, None, None, 1) > 1'"),
    "binfmt": ("binfmt_misc in a user namespace", "unshare -Urm mount -t binfmt_misc none /proc/sys/fs/binfmt_misc"),
    "loop": ("loop devices", "unshare --mount true && losetup --find"),
    "strace": ("strace, or the right to trace", "timeout -k 1 2 strace -o /dev/null -p $$ 2>&1 | grep -q attached"),
    "postgresql": ("PostgreSQL", "ls /usr/lib/postgresql/*/bin/initdb"),
    "go": ("Go 1.21 or newer", "go env GOTOOLCHAIN | grep -q ."),  # it can fetch the version that a module needs
    "gcc": ("GCC 16 or newer", '[ "$(gcc -dumpversion | cut -d. -f1)" -ge 16 ]'),
    "libfuzzer": ("Clang with libFuzzer", 'ls "$(clang-22 -print-runtime-dir)"/libclang_rt.fuzzer*'),
    "repository": ("the .git folder of this checkout", "[ -e .git ] && git rev-parse HEAD"),
    "history": ("the history of this checkout", "[ -e .git ] && [ $(git rev-parse --is-shallow-repository) = false ]"),
}
PROGRAMS = {*prerequisites.TEST_RELEASE, "curl", "git", "java", "openssl", "ps", "systemd-analyze"}


def require(*names: str) -> None:
    """Skip unless this machine has each of these: a key of PROBES, or a program."""
    for name in names:
        if not has(name):
            lacks(PROBES[name][0] if name in PROBES else f"the program {name}")


def refuse_uninstalled(*names: str) -> None:
    """Fail if only a release run installs one of these programs, because a fresh machine would never run the test."""
    if late := [name for name in names if name in prerequisites.TEST_RELEASE and name not in prerequisites.TEST]:
        pytest.fail(f".ci/run does not install {', '.join(late)}: mark the test `release`, or change prerequisites.py")


def lacks(what: str) -> NoReturn:
    pytest.skip(LACKS + what)


@cache
def has(name: str) -> bool:
    if name not in PROBES:
        return bool(shutil.which(name, path=_PATH))
    probe = ["/bin/sh", "-c", PROBES[name][1], sys.executable]
    return subprocess.run(probe, cwd=REPO, env=os.environ | {"PATH": _PATH}, capture_output=True).returncode == 0


def missing_program(error: BaseException | None) -> str | None:
    """The one of PROGRAMS that could not be started because it is not installed, if that caused the error."""
    while error:
        if isinstance(error, FileNotFoundError) and error.filename in PROGRAMS and not has(error.filename):
            return str(error.filename)
        error = error.__cause__ or error.__context__
    return None


_PATH = f"{os.environ.get('PATH', os.defpath)}:/usr/sbin:/sbin"  # before any test changes it
