"""Nagios: its settings and ports."""

from dataclasses import dataclass
from typing import ClassVar

from primetime.rolespec import BCRYPT_BYTES, Endpoint, RoleSettings, Secret

ROTATION_EFFECT = "the page restarts with the new hash; the old password stops working"


@dataclass(frozen=True)
class Nagios(RoleSettings):
    """Checks every endpoint that it may reach, and shows the results. It changes nothing and sends no alerts."""

    group: ClassVar[str] = "nagios"
    services: ClassVar[tuple[str, ...]] = ("primetime-nagios", "primetime-nagios-web")
    replaceable_files: ClassVar[tuple[str, ...]] = ("/var/lib/nagios*",)  # of the stopped package
    packages: ClassVar[tuple[str, ...]] = (
        "nagios4-core",
        "nagios4-cgi",
        "php-cgi",  # nagios4-cgi depends on PHP; this package has no server, and nothing runs it
        "dma",  # nagios4-common depends on a mailer; this one is no daemon, and nothing sends mail
        "monitoring-plugins-basic",
        "lighttpd",
        "lighttpd-mod-openssl",
        "openssl",
    )
    single: ClassVar[bool] = True
    reaches_as: ClassVar[str] = "monitoring"
    secrets: ClassVar[tuple[Secret, ...]] = (
        Secret("nagios_viewer", "the password of Nagios' page", ROTATION_EFFECT, most_bytes=BCRYPT_BYTES),
        Secret("nagios_salt", "the salt of the password hash", ROTATION_EFFECT),
    )
    needed_for_votes: ClassVar[bool] = False
    validated_with: ClassVar[tuple[str, ...]] = ("redis",)

    port: int = 8443  # port of its web page, with HTTPS
    interval_s: int = 60  # time between two checks of an endpoint
    retry_s: int = 10  # the same for an endpoint that did not answer
    attempts: int = 3  # failed checks until an endpoint counts as down
    timeout_s: int = 10  # time limit for an answer
    certificate_days: int = 398  # lifetime of its self-signed certificate; browsers refuse longer ones

    def exposes(self) -> list[Endpoint]:
        return [Endpoint("https", self.port, open_to=["controller", "monitoring"], protocol="tls")]


SETTINGS = (Nagios,)
