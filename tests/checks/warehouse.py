"""How to make the checks of the warehouse fail."""

from tests.checks.breaking import CONVERGED, KEPT, Break, changed, mode, overridden

FOLDER = "/etc/primetime/warehouse"
LOGINS = f"{FOLDER}/server/pg_ident.conf"
PRIVATE = f"/var/lib/primetime-warehouse {FOLDER}/server/certificate.pem"
AS_SERVER = "runuser -u postgres -- psql -q -h /run/primetime-warehouse -v ON_ERROR_STOP=1 warehouse -c"
RELOADED = f"warehouse: {CONVERGED}Reload the configuration of PostgreSQL"
CONFIGURED = (
    f"warehouse: {CONVERGED}Write postgresql.conf",
    f"warehouse: {CONVERGED}Restart PostgreSQL on its new configuration",
)


def asked(statement: str, mended: str, *also: str) -> Break:
    """Change something in the database itself."""
    return Break(f'{AS_SERVER} "{statement}"', f'{AS_SERVER} "{mended}"', also)


def configured(line: str) -> Break:
    """Restart it with another last line of its configuration."""
    restart = "systemctl restart primetime-warehouse"
    return changed(f"{FOLDER}/server/postgresql.conf", f"$ a {line}", CONFIGURED[0], RELOADED, reload=restart)


BREAKS = {
    "each login can run its queries": asked(
        "REVOKE EXECUTE ON FUNCTION lane.position FROM shipper", "GRANT EXECUTE ON FUNCTION lane.position TO shipper"
    ),
    "no login can run forbidden queries": asked(
        "GRANT DELETE ON events TO reader", "REVOKE DELETE ON events FROM reader"
    ),
    "refuses a wrong password": changed(
        f"{FOLDER}/server/pg_hba.conf",
        "s/ scram-sha-256$/ trust/",
        f"warehouse: {CONVERGED}Write pg_hba.conf",
        RELOADED,
        reload="systemctl restart primetime-warehouse",
    ),
    "the database schema is up to date": asked(
        "UPDATE schema_versions SET name = 'x' WHERE name = '01-events'",
        "UPDATE schema_versions SET name = '01-events' WHERE name = 'x'",
    ),
    "offers tls": configured("ssl = off"),
    "commits are synced to disk": configured("synchronous_commit = off"),
    "the reader has the declared query timeout": asked(
        "ALTER ROLE reader SET statement_timeout = 0",
        "ALTER ROLE reader SET statement_timeout = '300s'",
        f"warehouse: {CONVERGED}Restore the passwords and limits of the logins",
    ),
    "stores passwords as hashes only": mode(
        f"{FOLDER}/database/logins.sql",
        "644",
        "640",
        f"warehouse: {CONVERGED}Write the warehouse's logins",
        f"warehouse: {CONVERGED}Bring the database to this version",
    ),
    "runs as its own user": overridden(  # PostgreSQL refuses to run as root
        "primetime-warehouse",
        "printf '%s\\n' User=games Group=postgres",
        f"warehouse: {CONVERGED}*",
        files=f"install -D /dev/null {KEPT}{LOGINS} && cp -a {LOGINS} {KEPT}{LOGINS} && "
        f"echo host games postgres >> {LOGINS}; systemctl stop primetime-warehouse; chown -R games {PRIVATE}",
        after=f"cp -a {KEPT}{LOGINS} {LOGINS}; chown -R postgres {PRIVATE}",
    ),
    "the distribution's postgresql service is disabled": Break(
        "systemctl start postgresql && systemctl start 'postgresql@15-main'",
        "systemctl stop postgresql 'postgresql@15-main'",
        (f"warehouse: {CONVERGED}Stop the distribution's PostgreSQL",),
    ),
    "old shows are dropped every night": Break(
        "systemctl stop primetime-warehouse-tidy.timer",
        "systemctl start primetime-warehouse-tidy.timer",
        (f"warehouse: {CONVERGED}Keep the removal of old shows scheduled",),
    ),
    "matches the declaration": changed(f"{FOLDER}/server/postgresql.conf", "$ a # by hand", *CONFIGURED),
}

QUESTIONS = f"{FOLDER}/exporter/queries.yaml"
BY_EXPORTER = (
    f"warehouse/exporter: {CONVERGED}Write the exporter's queries",
    f"warehouse/exporter: {CONVERGED}Restart PostgreSQL's exporter on its new questions or unit",
)

EXPORTER = {
    "exports postgresql metrics": changed(
        QUESTIONS,
        "s/primetime_warehouse/stranger/",
        *BY_EXPORTER,
        reload="systemctl restart primetime-warehouse-exporter",
    ),
    "matches the declaration": changed(QUESTIONS, "$ a # by hand", *BY_EXPORTER),
}

TOKEN = f"{FOLDER}/audience.token"
BY_TOKEN = (
    f"warehouse/audience: {CONVERGED}Write the token of the app's servers",
    f"warehouse/audience: {CONVERGED}Restart the program that answers the app on its new token or unit",
)

AUDIENCE = {
    "answers requests with the token": changed(
        TOKEN, "s/^/x/", *BY_TOKEN, reload="systemctl restart primetime-audience"
    ),
    "refuses requests without the token": changed(
        TOKEN,
        "s/.*/wrong/",
        *BY_TOKEN,
        "warehouse/audience: answers requests with the token",
        reload="systemctl restart primetime-audience",
    ),
    "finished shows are settled": Break(
        "systemctl stop primetime-settle.timer",
        "systemctl start primetime-settle.timer",
        (f"warehouse/audience: {CONVERGED}Keep the settling of shows scheduled",),
    ),
    "show files are private": mode(
        "/var/lib/primetime-shows",
        "755",
        "750",
        f"warehouse/audience: {CONVERGED}Make the folder of the shows' files",
    ),
    "matches the declaration": changed(
        f"{FOLDER}/audience.json",
        '$ a {"by": "hand"}',
        f"warehouse/audience: {CONVERGED}Write the configuration of the audience job",
        "warehouse/audience: finished shows are settled",
        reload="{ systemctl start primetime-settle || true; }",  # its timer may do so at any moment
    ),
}
