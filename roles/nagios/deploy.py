"""Nagios: Debian's, with configuration and units of primetime's. lighttpd serves its page."""

from pyinfra.api import deploy
from pyinfra.operations import apt, files, systemd

from primetime.converge import server_owner, systemd_unit, tested, this_host, tls
from primetime.converge.operations import rendered, secret_file, system_user
from primetime.converge.passwords import hashed
from roles.nagios.settings import Nagios

FOLDER = "/etc/primetime/nagios"
CONFIG = f"{FOLDER}/nagios.cfg"
OBJECTS = f"{FOLDER}/objects.cfg"
RUN = "/run/primetime-nagios"  # everything it writes; after a start it checks all endpoints again
WEB = "/etc/primetime/nagios-web"
PEM = f"{WEB}/certificate.pem"
USERS = f"{WEB}/users"
USER = "viewer"
WEB_USER = "nagios-web"


@deploy("Nagios")
def nagios() -> None:
    settings = this_host.settings(Nagios)
    for service in ("nagios4", "lighttpd"):  # masked before the installation, so that they never open a port
        if not server_owner.keeps(service):
            files.link(
                name=f"Mask the distribution's {service}",
                path=f"/etc/systemd/system/{service}.service",
                target="/dev/null",
            )
    apt.packages(name="Install Nagios and lighttpd", packages=this_host.packages(Nagios))
    for service in ("nagios4", "lighttpd"):
        if not server_owner.keeps(service):
            systemd.service(name=f"Stop the distribution's {service}", service=service, running=False)
    _daemon(settings)
    _page(settings)


def _daemon(settings: Nagios) -> None:
    config = tested.template(
        tested.NAGIOS,
        name="Write nagios.cfg",
        src="templates/nagios/nagios.cfg.j2",
        dest=CONFIG,
        mode="644",
        objects=OBJECTS,
        run_path=RUN,
        nagios=settings,
    )
    checks = this_host.checks()
    nodes = []
    for peer in this_host.peers("base"):
        first_check = next((check for check in checks if check["node"] == peer.name), None)
        nodes.append((peer, first_check))
    objects = tested.template(
        tested.NAGIOS_OBJECTS,
        name="Write Nagios' checks",
        src="templates/nagios/objects.cfg.j2",
        dest=OBJECTS,
        mode="644",
        nagios=settings,
        account=USER,
        nodes=nodes,
        checks=checks,
    )
    systemd_unit.keep(
        "primetime-nagios",
        "Nagios",
        config,
        objects,
        src="templates/nagios/primetime-nagios.service.j2",
        new="configuration",
        reads=FOLDER,
        config=CONFIG,
        within=this_host.network(outgoing=True),
    )


def _page(settings: Nagios) -> None:
    system_user(name="Create the user of Nagios' page", user=WEB_USER, groups=["nagios"])  # to read Nagios' files
    files.directory(name="Create the folder of Nagios' page", path=WEB, mode="755")
    pem = tls.self_signed(
        name="Create a self-signed certificate",
        dest=PEM,
        user=WEB_USER,
        node=this_host.name(),
        address=this_host.address(),
        days=settings.certificate_days,
    )
    users = secret_file(
        name="Write the accounts of Nagios' page",
        content=rendered(
            "templates/nagios/users.j2",
            user=USER,
            hash=hashed(this_host.secret("nagios_viewer").text, USER, this_host.secret("nagios_salt").text),
        ),
        dest=USERS,
        group=WEB_USER,
        mode="640",
    )
    rights = files.template(
        name="Write the permissions of Nagios' page",
        src="templates/nagios/cgi.cfg.j2",
        dest=f"{WEB}/cgi.cfg",
        mode="644",
        config=CONFIG,
        account=USER,
    )
    config = tested.template(
        tested.LIGHTTPD,
        name="Write lighttpd.conf",
        src="templates/nagios/lighttpd.conf.j2",
        dest=f"{WEB}/lighttpd.conf",
        mode="644",
        nagios=settings,
        address=this_host.address(),
        certificate=PEM,
        users=USERS,
        cgi_config=f"{WEB}/cgi.cfg",
    )
    systemd_unit.keep(
        "primetime-nagios-web",
        "Nagios' page",
        pem,
        users,
        rights,
        config,
        src="templates/nagios/primetime-nagios-web.service.j2",
        new="configuration",
        reads=WEB,
        config=f"{WEB}/lighttpd.conf",
        account=WEB_USER,
        within=this_host.network(settings.port),
    )
