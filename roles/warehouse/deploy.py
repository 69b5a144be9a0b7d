"""Warehouse: Debian's PostgreSQL, with its own unit and configuration."""

from collections.abc import Callable

from pyinfra import host
from pyinfra.api import deploy
from pyinfra.facts.server import Command
from pyinfra.operations import apt, files, systemd

from primetime.converge import server_owner, systemd_unit, this_host, tls
from primetime.converge.operations import data_folder, rendered, secret_file, system_user
from primetime.converge.passwords import scram
from primetime.converge.restart import UNITS, is_active, load_due, reapply
from primetime.topology.store_limits import warehouse_connections
from roles.warehouse import server_files
from roles.warehouse.server_files import RUN, SERVER, SERVICE
from roles.warehouse.settings import Warehouse, WarehouseExporter

DATA = "/var/lib/primetime-warehouse"
CONFIG = "/etc/primetime/warehouse"
DATABASE = f"{CONFIG}/database"  # schema, functions and logins, loaded without a restart
RELOAD_STAMP = f"{RUN}/loaded"
CERTIFICATE_DAYS = 3650  # clients pin it, and each renewal restarts the server
TIDY = "primetime-warehouse-tidy"
LOGINS = ("shipper", "reader", "app", "controller")
# The state of the logins, as the statements of logins.sql that would lead to it.
_LOGINS_AS_SQL = (
    "SELECT format('ALTER ROLE %s %s;', rolname, clause) FROM pg_authid, LATERAL ("
    "SELECT format('PASSWORD %L', rolpassword) UNION SELECT 'CONNECTION LIMIT ' || rolconnlimit UNION "
    "SELECT format('SET %s = %L', split_part(pair, '=', 1), split_part(pair, '=', 2)) "
    "FROM pg_db_role_setting, unnest(setconfig) pair WHERE setrole = pg_authid.oid AND setdatabase = 0"
    ") clauses(clause)"
)


@deploy("Warehouse")
def warehouse() -> None:
    settings = this_host.settings(Warehouse)
    apt.packages(name="Install PostgreSQL", packages=this_host.packages(Warehouse))
    if not server_owner.keeps("postgresql"):
        systemd.service(name="Stop the distribution's PostgreSQL", service="postgresql", running=False, enabled=False)
    data_folder(name="Make the data folder", path=DATA, user="postgres", mode="700")
    files.directory(name="Make the folder of PostgreSQL's configuration", path=SERVER, mode="755")
    certificate = tls.self_signed(
        name="Create PostgreSQL's certificate",
        dest=f"{SERVER}/certificate.pem",
        user="postgres",
        node=this_host.name(),
        address=this_host.address(),
        days=CERTIFICATE_DAYS,
    )
    written = server_files.write(settings)
    start = files.template(
        name="Write the start script of PostgreSQL",
        src="primetime/agents/standalone/warehouse/start.sh.j2",
        dest=f"{SERVER}/start",
        mode="755",
        data=DATA,
        programs="/usr/lib/postgresql",
        server=SERVER,
    )
    loaded = _database(settings)
    has_started = systemd_unit.keep(
        SERVICE,
        "PostgreSQL",
        certificate,
        start,
        *written.restarting,
        src=systemd_unit.template(
            "templates/warehouse/primetime-warehouse.service.j2",
            data=DATA,
            start=f"{SERVER}/start",
            prepare=f"{DATABASE}/prepare",
            loaded=RELOAD_STAMP,
            within=[*this_host.network(settings.port), *settings.outside()],
        ),
        new="configuration",
        reads=[f"{SERVER}/certificate.pem", f"{SERVER}/start", *server_files.unread_config()],
    )
    server_files.reload(written, settings.port)
    systemd.service(  # a start or restart includes this. Nothing is put back, because a migration has no way back
        name="Bring the database to this version",
        service="primetime-warehouse",
        reloaded=True,
        _if=lambda: loaded() and not has_started(),
    )
    have_drifted = is_active("primetime-warehouse") and _have_logins_drifted(settings.port)
    reapply(
        name="Restore the passwords and limits of the logins",
        service="primetime-warehouse",
        _if=lambda: have_drifted and not loaded() and not has_started(),
    )
    _schedule_retention(settings)
    for program in ("psql", "pg_dump"):
        files.template(
            name=f"Install primetime-{program}",
            src="primetime/agents/standalone/warehouse/client.sh.j2",
            dest=f"/usr/local/bin/primetime-{program}",
            mode="755",
            program=program,
            socket=RUN,
            port=settings.port,
        )
    if not server_owner.keeps("postgresql"):
        files.put(
            name="Let plain psql name primetime-psql",
            src="primetime/agents/standalone/warehouse/psql.sh",
            dest="/usr/local/bin/psql",
            mode="755",
        )


def _have_logins_drifted(port: int) -> bool:
    """Whether a login has changed its own password or limits. They are compared on the host, where the hashes stay."""
    query = server_files.psql(port, _LOGINS_AS_SQL)
    compare = f"grep -vxFf - {DATABASE}/logins.sql | grep -o '^ALTER ROLE [a-z]*'"
    return bool(host.get_fact(Command, command=f'{{ now=$({query}) && echo "$now" | {compare}; }} 2>/dev/null || true'))


def _database(settings: Warehouse) -> Callable[[], bool]:
    """Write schema, functions and logins. Returns a function that tells whether they have to be loaded."""
    copied = [
        files.sync(
            name=f"Copy the database's {part}",
            src=f"primetime/agents/standalone/warehouse/{part}",
            dest=f"{DATABASE}/{part}",
            user="root",
            group="root",
            mode="644",
            dir_mode="755",
        )
        for part in ("schema", "functions")
    ]
    salt = this_host.secret("warehouse_salt").text
    own_passwords = {
        login: scram(this_host.secret(f"warehouse_login_{login}").text, login, salt) for login in settings.logins
    }
    logins = secret_file(
        name="Write the warehouse's logins",
        content=rendered(
            "primetime/agents/standalone/warehouse/logins.sql.j2",
            passwords={login: scram(this_host.secret(f"warehouse_{login}").text, login, salt) for login in LOGINS},
            own_passwords=own_passwords,
            connections=warehouse_connections(this_host.declared_topology()),
            warehouse=settings,
        ),
        dest=f"{DATABASE}/logins.sql",
        group="postgres",
        mode="640",
    )
    prepare = files.template(
        name="Write the migration script",
        src="primetime/agents/standalone/warehouse/prepare.sh.j2",
        dest=f"{DATABASE}/prepare",
        mode="755",
        socket=RUN,
        port=settings.port,
        folder=DATABASE,
        logins=f"{DATABASE}/logins.sql",
    )
    return load_due(*copied, logins, prepare, reads=DATABASE, loaded=RELOAD_STAMP)


def _schedule_retention(settings: Warehouse) -> None:
    """Install the timer that drops old shows every night."""
    files.template(
        name="Write the retention script",
        src="primetime/agents/standalone/warehouse/tidy.sh.j2",
        dest=f"{CONFIG}/tidy",
        mode="755",
        socket=RUN,
        port=settings.port,
        keep=settings.keep_shows,
    )
    service = files.template(
        name="Write the unit that drops old shows",
        src=f"templates/warehouse/{TIDY}.service.j2",
        dest=f"{UNITS}/{TIDY}.service",
        mode="644",
        script=f"{CONFIG}/tidy",
    )
    systemd_unit.timer(TIDY, "the removal of old shows", service, src=f"templates/warehouse/{TIDY}.timer")


@deploy("Warehouse exporter")
def warehouse_exporter() -> None:
    settings, service = this_host.settings(WarehouseExporter), "primetime-warehouse-exporter"
    apt.packages(name="Install PostgreSQL's exporter", packages=this_host.packages(WarehouseExporter))
    if not server_owner.keeps(settings.packages[0]):
        systemd.service(
            name="Stop the distribution's exporter of PostgreSQL",
            service=settings.packages[0],
            running=False,
            enabled=False,
        )
    system_user(name="Make the user of PostgreSQL's exporter", user="warehouse-exporter")
    queries = files.put(
        name="Write the exporter's queries",
        src="templates/warehouse/queries.yaml",
        dest=f"{CONFIG}/exporter/queries.yaml",
        mode="644",
    )
    systemd_unit.keep(
        service,
        "PostgreSQL's exporter",
        queries,
        src=f"templates/warehouse/{service}.service.j2",
        new="questions or unit",
        reads=f"{CONFIG}/exporter",
        exporter=settings,
        port=this_host.settings(Warehouse).port,
        socket=RUN,
        address=this_host.address(),
        within=this_host.network(settings.port),
    )
