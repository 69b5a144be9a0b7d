"""primetime: provision, scale and verify the cluster that takes a prime-time burst.

Each package imports only from those below it, and none imports agents/. The one exception is the table in
topology/providers.py, which names each provider's code without importing it:

    cli/                 one file per command
    project/             a project folder: scaffolds, static checks, roles on fresh hosts, trials of a change
    shows/drills/        scenarios in Gherkin: traffic, faults, changes and limits
    shows/stage/         the live page and the producer's desk
    shows/polls/actions/ the work of `poll`
    workflows/           the work of all other commands, without options or printing
    shows/               polls and their results; reports, audiences and erasure of stored shows
    shows/ledger/        is anything missing: ledger, dead letters, reconcile
    shows/rehearsal/     load generator, its certificate, seeded shows
    providers/           a folder for each provider: plan, create, find, scale, remove; doctor
    maintenance/         work on the running hosts of any provider: roll, patch, replace, notify
    verify/              proves each role's checks on live hosts, and the firewalls between them
    converge/            everything that touches pyinfra: operations that roles call, and running deploy.py
    jobs/                runs a command's work on a host beside the data
    logs/                the hosts' logs, merged by time
    inventory/           a topology's live machines: addresses, firewall rules, host data, records, clients of stores
    health/              the one judge of a host's services
    topology/            the YAML file, checked: nodes, shows, schedule, capacity, secrets
    certificates/        TLS: this machine's own authority, ACME, and what a certificate says
    data/                backups, and archives for others to read
    agents/              programs that run on the hosts: shipper, guard, worker, stream reader, audience
    data/storage/        formats and clients for hosts and the control machine: spool, HBase, counts, warehouse
    drivers/             libcloud drivers: nspawn, vagrant, AWS
    artifacts/           jars, wheels and Debian packages, built once on the controlling machine
    rolespec/            what a role declares: endpoints, settings, dependencies, heap weights, alerts
    core/                errors, paths, console, subprocesses, locks, ssh, the event format
"""

import os as _os
import sys as _sys
from pathlib import Path as _Path


def _hide_false_sve2(cpuinfo: _Path) -> None:
    """Some VMs on Apple silicon announce SVE2 without SVE. The OpenSSL in `cryptography` then dies at its import."""
    if cpuinfo.exists() and {"sve", "sve2"}.intersection(cpuinfo.read_text().split()) == {"sve2"}:
        _os.environ.setdefault("OPENSSL_armcap", "0")


if _sys.platform == "linux" and _os.uname().machine == "aarch64":
    _hide_false_sve2(_Path("/proc/cpuinfo"))

_share = _Path(__file__).resolve().parent / "_share"
if _share.is_dir() and str(_share) not in _sys.path:  # installed by pip: the package `roles` lies in there
    _sys.path.append(str(_share))
