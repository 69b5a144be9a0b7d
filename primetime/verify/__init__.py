"""Runs every role's checks on the live hosts with testinfra, and a dry converge to find drift."""

from primetime.verify.live_node import LiveNode
from primetime.verify.run import Finding, VerifyReport, verify

__all__ = ["Finding", "LiveNode", "VerifyReport", "verify"]
