"""Applies the roles to the hosts with pyinfra, in a separate process, since gevent patches the whole process."""

from primetime.converge.engine.report import ConvergeReport, Failure
from primetime.converge.engine.run import converge

__all__ = ["ConvergeReport", "Failure", "converge"]
