"""The project folder of a trial: `production` under a random name, with an end."""

import secrets
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import yaml
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from primetime.core.errors import PrimetimeError
from primetime.core.parsing import yaml_text
from primetime.core.paths import PROJECT_FILE, REPO, program_beside
from primetime.drivers.aws.ec2 import ec2_filters
from primetime.providers.ec2.resources.existing import Aws
from primetime.topology.ec2.account import AWS_EBS_KEY

PREFIX = "aws-test-"
SHOW = "trial"  # gets the events; another show has the time
LIFETIME, LEAD = timedelta(hours=3), timedelta(minutes=20)
NOBODY = "192.0.2.1/32"  # reserved for documentation (RFC 5737)
HOST_NAME = "vote.example.org"
TEST_ISSUER = "https://acme-staging-v02.api.letsencrypt.org/directory"
CHAIN_CHARACTERS = 5_500  # as Let's Encrypt's chain with a key
TIMER = "aws-test-expiry.timer"


@dataclass(frozen=True)
class Crowd:
    """Phones that connect `ahead_s` before they vote, all within `within_s`."""

    phones: int
    generators: int
    ahead_s: int = 300
    within_s: int = 5


@dataclass(frozen=True)
class Scale:
    """The collectors during the show, and the crowds before and during it."""

    collectors: int
    crowd: Crowd
    crowd_on_air: Crowd | None = None


SMALL = Scale(4, Crowd(40_000, 1))
FULL = Scale(42, SMALL.crowd, Crowd(1_000_000, 50))


def topology(services: Aws, scale: Scale, controllers: Sequence[str], dns: str) -> dict[str, Any]:
    """The content of the topology's file. Its show is in three days."""
    data: dict[str, Any] = yaml_text.load((REPO / "inventories/production.yml").read_text())
    data |= {"name": PREFIX + secrets.token_hex(3), "region": services.ec2.region_name, "image": "trixie"}
    data |= {"zones": _zones(services, data["groups"]), "controllers": list(controllers)}
    show = {key: value for key, value in data["shows"][0].items() if key != "repeat"}
    data["shows"] = [SHOW, show | show_times(timedelta(days=3))]
    data["groups"]["collector"]["max"] = scale.collectors
    data["settings"] = {
        "collector_certificate": "given",
        "collector_names": [dns or HOST_NAME],
        "collector_plain": False,
    }
    if dns:
        data["dns"] = dns
        data["settings"] |= {"collector_acme_dns": "route53", "collector_acme_directory": TEST_ISSUER}
    if not (services.ec2.connection.invoke("GetEbsDefaultKmsKeyId").get("KmsKeyId") or "").endswith(AWS_EBS_KEY):
        data["ebs_key"] = AWS_EBS_KEY  # the policy of a company's key does not know the temporary roles
    return data


def show_times(lead_begins_in: timedelta) -> dict[str, str]:
    start = datetime.now(UTC) + lead_begins_in + LEAD + timedelta(seconds=59)  # rounded up to a minute
    return {"start": f"{start:%Y-%m-%d %H:%M}", "time_zone": "UTC", "lead": f"{LEAD.seconds}s"}


def _zones(services: Aws, groups: dict[str, Any]) -> list[str]:
    """Up to three zones that offer the first size of each group. Not every region has a, b and c."""
    sizes = {group["size"] if isinstance(group["size"], str) else group["size"][0] for group in groups.values()}
    answer = services.ec2.connection.invoke(
        "DescribeInstanceTypeOfferings",
        LocationType="availability-zone",
        Filters=ec2_filters({"instance-type": sorted(sizes)}),
    )
    offers = {(offer["InstanceType"], offer["Location"]) for offer in answer.get("InstanceTypeOfferings") or []}
    region = services.ec2.region_name
    zones = {zone for _, zone in offers if zone[:-1] == region}
    for size in sizes:
        zones = {zone for zone in zones if (size, zone) in offers}
    if len(zones) < 2:
        raise PrimetimeError(
            f"{region} has fewer than two zones that offer {', '.join(sorted(sizes))}", "choose another region"
        )
    return sorted(zones)[:3]


def write_project(folder: Path, data: dict[str, Any], expires: datetime) -> None:
    name = data["name"]
    deploy = program_beside(__file__, "deploy.txt").replace("EXPIRES", f"{expires:%Y-%m-%d %H:%M:%S} UTC")
    files = {
        PROJECT_FILE: f'topology = "{name}"\n',
        f"inventories/{name}.yml": yaml.safe_dump(data, sort_keys=False),
        "deploy.py": deploy,
    }
    for file, text in files.items():
        (folder / file).parent.mkdir(parents=True, exist_ok=True)
        (folder / file).write_text(text)


def long_certificate(name: str) -> tuple[str, str]:
    """A self-signed certificate and its key as PEM, padded to the size of a real chain."""
    key, now = ec.generate_private_key(ec.SECP256R1()), datetime.now(UTC)
    subject = x509.Name.from_rfc4514_string(f"CN={name}")
    valid = now - timedelta(hours=1), now + timedelta(days=90)
    padding = x509.UnrecognizedExtension(x509.ObjectIdentifier("2.999"), bytes(CHAIN_CHARACTERS * 2 // 3))
    certificate = (
        x509.CertificateBuilder(subject, subject, key.public_key(), x509.random_serial_number(), *valid)
        .add_extension(padding, critical=False)
        .add_extension(x509.SubjectAlternativeName([x509.DNSName(name)]), critical=False)
        .sign(key, hashes.SHA256())
    )
    private = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    return certificate.public_bytes(Encoding.PEM).decode(), private.decode()
