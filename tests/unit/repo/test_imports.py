"""Optional parts cost nothing when they are not used, because their libraries are imported late."""

import subprocess
import sys

import pytest

pytestmark = pytest.mark.merge

OPTIONAL = {"libcloud", "psycopg"}


MODULES = (
    "primetime.agents.shipper.supervisor",
    "primetime.cli.parser",
    "primetime.cli.events",
    "primetime.cli.verify",
    "primetime.converge.engine.runner",
)


def loaded_by(module: str) -> set[str]:
    program = f"import sys, {module}; print(*sys.modules)"
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True)
    return set(done.stdout.split())


@pytest.mark.parametrize("module", MODULES)
def test_a_start_imports_no_library_of_an_optional_part(module: str) -> None:
    assert OPTIONAL & loaded_by(module) == set()


def test_converge_starts_without_what_only_a_change_needs() -> None:
    assert {"pyinfra", "cryptography.x509", "primetime.verify"} & loaded_by("primetime.cli.converge") == set()


def test_a_user_s_program_keeps_the_deployments_of_libcloud() -> None:
    assert "paramiko" in loaded_by("primetime.drivers, libcloud.compute.base")


def test_the_commands_of_an_incident_load_no_checks_or_templates() -> None:
    assert not {"primetime.verify", "jinja2"} & loaded_by("primetime.cli.status_report, primetime.cli.poll_actions")


def test_a_poll_begins_its_logins_without_the_clients_of_the_stores() -> None:
    assert not {"redis", "thriftpy2"} & loaded_by("primetime.cli.poll, primetime.providers.servers.locator")


def test_a_poll_on_servers_loads_no_code_that_checks_or_claims_them() -> None:
    loaded = loaded_by("primetime.cli.poll_actions, primetime.providers.servers.provider")
    assert not {"primetime.providers.doctor", "primetime.providers.servers.claims"} & loaded


def test_a_poll_loads_no_code_that_plans_hosts_or_scans_the_project() -> None:
    loaded = loaded_by("primetime.cli.poll_actions, primetime.cli.history_entry, primetime.providers.local.provider")
    assert not {"primetime.inventory.records.project_files", "primetime.providers.plan_warnings"} & loaded


@pytest.mark.parametrize("module", ["cli.show, primetime.cli.show_capacity", "workflows.guards.cluster_data"])
def test_a_budget_and_the_guard_of_down_load_no_client_of_aws_or_redis(module: str) -> None:
    assert not {"libcloud", "redis"} & loaded_by(f"primetime.{module}")


def test_the_roles_load_no_checks_and_no_http_library() -> None:
    roles = "roles.hdfs.deploy, roles.hdfs.exchange, roles.jenkins.deploy, roles.monitoring.ready"
    assert not {"primetime.verify", "primetime.shows.ready.declared", "requests"} & loaded_by(roles)
