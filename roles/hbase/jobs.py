"""The programs and the launcher with which commands run their jobs on this host (primetime/jobs/)."""

import shlex
from pathlib import Path

from pyinfra import host
from pyinfra.api import deploy
from pyinfra.facts.files import File
from pyinfra.operations import apt, files, server

from primetime.converge import aws_endpoints, proxy, this_host
from primetime.converge.firewall import allow_user
from primetime.converge.operations import remove_other_versions, system_user, unpack_tar
from primetime.core import version
from primetime.topology import job_hosts
from roles.hbase.settings import JOB_USER, HbaseJobs

PROPERTIES = "/etc/primetime/jobs/unit.properties"
FIRST_IMPORTS = "primetime.jobs.host_process, primetime.shows.polls.count.count_jobs, primetime.workflows.data.forget"


@deploy("HBase jobs")
def hbase_jobs() -> None:
    from primetime.jobs import connection  # imported late: other hosts need nothing of it

    tar, python = this_host.artifacts("jobs"), this_host.python()
    bundle = f"/opt/primetime/{Path(tar).stem}"
    apt.packages(name="Install the Python of jobs", packages=this_host.packages(HbaseJobs))
    unpack_tar(name="Unpack the programs of jobs", tar=tar, into=bundle)
    # A job cannot write bytecode, and compiling would add seconds to each result.
    # The mark names the first revision with this code, so that other commits change nothing.
    if not host.get_fact(File, path=f"{bundle}/compiled"):
        server.shell(
            name="Compile the programs of jobs",
            commands=f"PYTHONPATH={bundle} {python} -P -c 'import {FIRST_IMPORTS}' && "
            f"echo {shlex.quote(version.text())} >{bundle}/compiled",
        )
    system_user(name="Create the user of jobs", user=JOB_USER)
    allow_user(name="Let jobs through the firewall", user=JOB_USER)
    proxy_variables = proxy.install(JOB_USER, str(Path(PROPERTIES).parent))
    files.template(
        name="Write the limits of jobs",
        src="templates/hbase/job.properties.j2",
        dest=PROPERTIES,
        mode="644",
        account=JOB_USER,
        bundle=bundle,
        memory_mb=job_hosts.memory_mb(this_host.settings(HbaseJobs).memory_mb, this_host.memory()[0]),
        environment=(aws_endpoints.variables() if _uses_default_s3() else {}) | proxy_variables,
    )
    files.template(
        name="Write the launcher of jobs",
        src="primetime/agents/standalone/hbase/job.sh.j2",
        dest=connection.LAUNCHER,
        mode="755",
        version=connection.code_version(),
        other_version=connection.OTHER_VERSION,
        python=python,
        bundle=bundle,
        properties=PROPERTIES,
    )
    remove_other_versions(name="Remove earlier programs of jobs", current=bundle)


def _uses_default_s3() -> bool:
    """Whether the host has credentials for buckets that name no endpoint."""
    return bool(host.data.get("is_on_ec2") or ("backup" in host.groups and not host.data.get("backup_endpoint")))
