"""Names of AWS resources that cannot be found by tags: paths of roles and parameters, the bucket, and its objects."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Sequence
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from primetime.drivers.aws.iam import Account

SIGNING, SSH = "up/signing", "up/ssh"  # parameters that no machine may read: the operators' keys
TAG_KEYS = "up/tags"  # a parameter: the keys of `tags` that `up` has set
# Folders in the bucket
BUNDLES = "bundles"
FILES = "files"
HOSTS = "hosts"
RECORDS = "records"
HISTORY = "history"  # a folder with an object for each entry
APPS = "apps"  # releases of the topology's app, and the current one
FOLDERS = frozenset((BUNDLES, FILES, HOSTS, RECORDS, HISTORY, APPS))
APP_RECORD = f"{APPS}/current.json"
EXPIRY_ACTION = "primetime-expiry"  # a scheduled action that empties a group of `test --aws`; plans leave it alone
BALANCER_CHARACTERS = 32
DNS_TAG = "primetime:dns"  # on a load balancer: the names whose records `up` keeps for it, with spaces between
MANIFEST, SIGNATURE = "manifest.json", "manifest.sig"  # of a bundle; the signature is uploaded last


def parameters(topology: str) -> str:
    """Path of a topology's secrets."""
    return f"/primetime/{topology}/"


def roles(region: str, topology: str) -> str:
    """Path of the machines' roles. It contains the region, because IAM has no regions."""
    return f"/primetime/{region}/{topology}/"


def role(region: str, topology: str, group: str) -> str:
    """Name of the role and the instance profile of a group's machines, within IAM's limit of 64 characters."""
    digest = hashlib.sha256(f"{region}/{topology}/{group}".encode()).hexdigest()[:8]
    return f"primetime-{topology[:20]}-{group[:20]}-{digest}"


def bucket(topology: str, region: str, account: Account) -> str:
    """Return the bucket's name. Bucket names are global, so it has the account, the region and the topology."""
    digest = hashlib.sha256(f"{account.number}/{region}/{topology}".encode()).hexdigest()[:12]
    return f"primetime-{topology}-{digest}"


def is_own_bucket(topology: str, name: str) -> bool:
    """Whether `bucket` returns this name for some account and region."""
    return bool(re.fullmatch(rf"primetime-{re.escape(topology)}-[0-9a-f]{{12}}", name))


def key_comment(topology: str) -> str:
    """The comment of the shared ssh key on instances."""
    return f"primetime-{topology}"


def host_key(group: str, instance: str) -> str:
    """Object with a machine's SSH host key."""
    return f"{HOSTS}/{group}/{instance}/ssh_host_key.pub"


def log(group: str, instance: str) -> str:
    """Object with a machine's configuration log."""
    return f"{HOSTS}/{group}/{instance}/configure.log"


def app_release(version: str) -> str:
    """Object with a release of the topology's app."""
    return f"{APPS}/{version}.tar"


def record(name: str) -> str:
    """Object with a record of the cluster (primetime/inventory/records/cluster_record.py)."""
    return f"{RECORDS}/{name}"


def group(topology: str, name: str) -> str:
    """Name of most resources of a group."""
    return f"{topology}-{name}"


def security_group(topology: str, name: str) -> str:
    """Name of a security group. EC2 refuses names that look like an id."""
    called = group(topology, name)
    return f"primetime-{called}" if called.startswith("sg-") else called


def dead_letters(queue: str) -> str:
    """Name of a queue's dead-letter queue."""
    return f"{queue}-dead"


def is_dead_letters(queue: str) -> bool:
    return queue.endswith("-dead")


def alarm(group: str, policy: str) -> str:
    """Name of the alarm that triggers a group's policy."""
    return f"{group}-{policy}"


def app_bucket(topology: str, name: str, region: str, account: Account) -> str:
    """Name of one of the app's buckets: globally unique, at most 63 characters."""
    digest = hashlib.sha256(f"{region}/{topology}/{name}".encode()).hexdigest()[:8]
    return f"primetime-{name[:20].rstrip('-')}-{digest}-{account.number}"


def listener(target_group: str, target_port: int, port: int) -> str:
    """Name of a listener in plans. The one on the targets' own port has the name of its target group."""
    return target_group if port == target_port else f"{target_group}:{port}"


def certificate(group: str, names: Sequence[str]) -> str:
    """Name of a requested certificate in plans and tags."""
    return f"{group}/{'+'.join(names)}"


def certified_names(certificate: str) -> list[str]:
    """The host names in such a name, which may lack its group."""
    return certificate.rpartition("/")[2].split("+")


def balancer(topology: str, name: str) -> str:
    """Name of a load balancer or target group: at most 32 characters, no reserved prefix, no hyphen at the end."""
    called = group(topology, name)
    if len(called) <= BALANCER_CHARACTERS and not called.startswith("internal-"):
        return called
    digest = hashlib.sha256(called.encode()).hexdigest()[:8]
    return f"pt-{called[: BALANCER_CHARACTERS - 12].rstrip('-')}-{digest}"
