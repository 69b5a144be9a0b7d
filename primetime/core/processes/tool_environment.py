"""The environment of programs that primetime runs for itself: without settings that the user keeps for other work.

Mirrors, proxies and certificates stay. A team's own roles, tests and programs get the whole environment.
"""

from __future__ import annotations

import os
from collections.abc import Mapping

JAVA_OPTIONS = ("JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS")
_REMOVED = {
    *(*JAVA_OPTIONS, "CLASSPATH", "MAVEN_OPTS", "MAVEN_ARGS", "MAVEN_DEBUG_OPTS"),
    *("GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE", "GIT_COMMON_DIR"),  # which git sets for its hooks
    *("TAR_OPTIONS", "GZIP", "POSIXLY_CORRECT", "PERL5LIB", "PERL5OPT"),  # mmdebstrap and dpkg's scripts use Perl
    *("CPATH", "C_INCLUDE_PATH", "LUA_CPATH", "NGINX"),
}


def tool_environment(variables: Mapping[str, str] = os.environ, /, **more: str) -> dict[str, str]:
    return {name: value for name, value in variables.items() if name not in _REMOVED} | more
