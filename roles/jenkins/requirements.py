"""Refuses settings with which Jenkins would not start, or would run a branch on a deploy agent."""

from __future__ import annotations

from collections.abc import Iterator

from primetime.core.distributions import DISTRIBUTIONS
from primetime.core.errors import Problem, UsageError
from primetime.core.paths import project
from roles.jenkins.manifests import is_older
from roles.jenkins.plugins import lock_command, locked
from roles.jenkins.settings import LOCK, Jenkins

FIRST_WITH_JAVA_21 = "2.555"
FIRST_SAFE = "2.580.2"
WITH_JAVA_17 = ("bookworm", "jammy")


def least_java(settings: Jenkins) -> int:
    """The oldest Java for the controller and its agents. The version of a given war is unknown."""
    return 17 if settings.war or is_older(settings.version, FIRST_WITH_JAVA_21) else 21


def _conflicts(settings: Jenkins, release: str) -> Iterator[Problem]:
    has_old_java = release in WITH_JAVA_17 and not settings.java
    if has_old_java and least_java(settings) > 17:
        yield Problem(
            f"Jenkins {settings.version} needs Java 21, which {DISTRIBUTIONS[release].title} does not have",
            "write image: trixie, or set jenkins_java",
        )
    if both := sorted({*settings.agents} & {*settings.deploy_agents}):
        yield Problem(
            f"jenkins_deploy_agents: {', '.join(both)} is also in jenkins_agents",
            "use separate machines, since branches run as root on the others",
        )


def warnings(settings: Jenkins, release: str) -> Iterator[Problem]:
    """For `check`, which runs before the hosts and the plugins' lock file exist."""
    yield from _conflicts(settings, release)
    if not settings.war and is_older(settings.version, FIRST_SAFE):
        yield Problem(
            f"in Jenkins {settings.version}, the account viewer can run code",
            f"set jenkins_version to {FIRST_SAFE} or later",
        )


def require(settings: Jenkins, release: str) -> None:
    """Raise UsageError, before any host is changed."""
    for problem in _conflicts(settings, release):
        raise UsageError(problem)
    write = lock_command(settings.plugins or LOCK, settings.version)
    if settings.plugins and not (project() / settings.plugins).is_file():
        raise UsageError(f"jenkins_plugins: {project() / settings.plugins} does not exist", f"write it with {write}")
    if settings.deploy_agents and "job-restrictions" not in {plugin.name for plugin in locked(settings.plugins)}:
        raise UsageError("jenkins_deploy_agents needs the plugin job-restrictions", f"lock it with {write}")
