"""Joins Prometheus to a company's own tools: further scrape targets, remote_write, and the address in links."""

from typing import Any
from urllib.parse import urlsplit

from primetime.converge import tested, this_host
from primetime.converge.operations import secret_file
from roles.monitoring.settings import Monitoring

PASSWORD = "/etc/primetime/monitoring/remote-write.password"  # Prometheus reads it for each request


def scrapes(settings: Monitoring, topology: str) -> list[dict[str, Any]]:
    """`scrape_targets` in Prometheus' format file_sd. The target's host is its `node`, which alerts name."""
    groups = []
    for job, url in settings.scrape_urls():
        parts = urlsplit(url)
        labels = {"job": job, "node": parts.hostname, "topology": topology}
        labels |= {"__scheme__": parts.scheme, "__metrics_path__": parts.path or "/metrics"}
        groups.append({"targets": [parts.netloc], "labels": labels})
    return groups


def prepare(settings: Monitoring) -> None:
    """Write the password of remote_write. Raises UsageError if a project's template would ignore a setting."""
    if settings.remote_write:
        tested.require_in_copy("templates/monitoring/prometheus.yml.j2", "remote_write", "monitoring_remote_write")
    if settings.external_url:
        unit = "templates/monitoring/primetime-prometheus.service.j2"
        tested.require_in_copy(unit, "external_url", "monitoring_external_url")
    if settings.remote_write_user:
        secret_file(
            name="Write the password of remote_write",
            content=this_host.secret("monitoring_remote_write_password"),
            dest=PASSWORD,
            group="prometheus",
            mode="640",
        )
