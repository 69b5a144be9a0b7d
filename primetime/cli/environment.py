"""Makes a command independent of its caller's umask, PATH, locale and limit of open files."""

import contextlib
import io
import locale
import os
import resource
import sys

from primetime.core.filesystem import outputs

SYSTEM_PATH = ("/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin")
LOCALE = "C.UTF-8"
OPEN_FILES = 10_240  # the most that macOS allows. Its default is 256, and `verify` holds five for each host


def normalise() -> None:
    """Change this process, and so the programs that it starts. In a locale without UTF-8, it starts again."""
    if os.environ.pop("PYTHONOPTIMIZE", ""):  # it would remove the assertions of checks
        os.execv(sys.executable, [sys.executable, *sys.orig_argv[1:]])
    if sys.getfilesystemencoding() != "utf-8" and "utf8" not in sys._xoptions:  # of paths and arguments; set at start
        os.execv(sys.executable, [sys.executable, "-X", "utf8", *sys.orig_argv[1:]])
    outputs.replace_umask(0o022)  # users of a local host must read its files; private files get their own mode
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if 0 <= soft < OPEN_FILES:
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard if 0 <= hard < OPEN_FILES else OPEN_FILES, hard))
    given = [folder for folder in os.environ.get("PATH", "").split(os.pathsep) if folder]
    os.environ["PATH"] = os.pathsep.join(dict.fromkeys([*given, *SYSTEM_PATH]))  # `su` leaves out sbin
    with contextlib.suppress(locale.Error):  # macOS before 15 lacks it, and uses UTF-8 anyway
        locale.setlocale(locale.LC_CTYPE, LOCALE)  # the encoding of files
        os.environ["LC_ALL"] = LOCALE  # messages of other programs are parsed
    for name in ("LANGUAGE", "PYTHONIOENCODING"):
        os.environ.pop(name, None)
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):
            stream.reconfigure(encoding="utf-8", errors=stream.errors)
