"""The bundle has what a project's roles read, with modes and links, and nothing private."""

import subprocess
import tarfile

import pytest

from primetime.core import paths
from primetime.core.errors import UsageError
from primetime.core.paths import using_project
from primetime.inventory.records.project_files import ProjectFiles, other_topologies
from primetime.project.role_matrix import from_bundle, validation
from primetime.providers.ec2.boot import config_bundle
from primetime.topology import load
from tests.support.small_cluster import TEXT

pytestmark = pytest.mark.merge

DEPLOY = "roles/agent/deploy.py"
AROUND = ("data/a.conf", "data/b.txt", "files/motd", ".env", "data/.env", "roles/agent/.env", "keys/id", "app/x")


class Project:
    def __init__(self, folder):
        self.folder, self.member = folder / "tv [1]", folder / "member"
        for name in ("primetime.toml", DEPLOY, *AROUND):
            self.write(name)
        self.write("inventories/evening.yml", TEXT.replace("[collector]", "[collector, agent]"))

    def write(self, name, text="", mode=0o644):
        (path := self.folder / name).parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(mode)

    def unpacked(self):
        return from_bundle.unpack_project(self.topology, self.member)

    def packed(self):
        with self.unpacked():
            return [name for name in AROUND if (self.member / "project" / name).exists()]


@pytest.fixture
def project(tmp_path):
    made = Project(tmp_path)
    with using_project(made.folder):
        made.topology = load("evening")
        yield made


@pytest.mark.parametrize(
    ("code", "packed"),
    [
        ('files.put(src="data/a.conf", dest=".env", user="app")', ["data/a.conf"]),
        ('files.sync("data", "/srv", exclude="*.env")', ["data/a.conf", "data/b.txt"]),
        ('files.template(src=f"data/{host.name}.conf")', ["data/a.conf"]),
        ('files.put(src="data/{}.txt".format(x))', ["data/b.txt"]),
        ('for name in ("a.conf",): files.put(src="data/" + name)', ["data/a.conf"]),
        ('TOP = Path(__file__).resolve().parents[2]\n(TOP / "data" / "b.txt").read_text()', ["data/b.txt"]),
        ('open(os.path.join(os.path.dirname(__file__), "../../data/b.txt"))', ["data/b.txt"]),
        ('Path("data").glob("*.conf")', ["data/a.conf"]),
        ('local.shell("wc -l data/b.txt")', ["data/b.txt"]),
        ('published(banner="files/motd")', ["files/motd"]),
        ('files.put(src=Path(__file__).parent / ".env")', ["roles/agent/.env"]),
        ('files.get(src="/etc/passwd", dest="data/b.txt"); files.put(src=StringIO(f"{home}.env"))', []),
    ],
)
def test_the_bundle_has_what_a_role_reads_and_no_more(project, code, packed):
    project.write(DEPLOY, code)
    project.write("roles/elsewhere/deploy.py", 'open("keys/id")')
    assert (project.packed(), config_bundle.warnings(project.topology)) == (packed, [])


def test_includes_and_imports_are_followed(project):
    project.write(DEPLOY, 'local.include("tasks/web.py")')
    project.write("tasks/web.py", "import helper")
    project.write("helper.py", 'files.template(src="pages/site.j2")')
    project.write("pages/site.j2", '{% include "data/b.txt" %}')
    assert project.packed() == ["data/b.txt"]


@pytest.mark.parametrize(
    ("code", "name"),
    [
        ('open(".env")', ".env"),
        ('open("keys/id", mode="w")', "keys/id"),
        ('Path("keys/id").open("a")', "keys/id"),
        ('chosen = "keys/id"', "keys/id"),
        ('open(TOP / "app" / "x")', "app/x"),
    ],
)
def test_a_file_that_may_be_private_is_named_until_the_project_decides(project, code, name):
    project.write("deploy.py", code)
    [warning] = config_bundle.warnings(project.topology)
    assert warning.startswith(f"deploy.py:1 names {name}, which") and project.packed() == []
    for entry, packed in ((name, [name]), (f"!{name}", [])):
        project.write("primetime.toml", f'bundle = ["{entry}"]')
        assert f'"{entry}"' in warning and (project.packed(), config_bundle.warnings(project.topology)) == (packed, [])


def test_a_file_outside_the_project_and_wrong_entries_are_named(project):
    project.write("../shared.conf")
    project.write(DEPLOY, 'files.put(src="../shared.conf")')
    project.write("primetime.toml", 'bundle = ["dtaa"]')
    entry, outside = config_bundle.warnings(project.topology)
    assert "dtaa of bundle matches nothing" in entry and "names ../shared.conf" in outside
    project.write("primetime.toml", 'bundle = "data"')
    with pytest.raises(UsageError, match="write a list"):
        config_bundle.version(project.topology)


def test_modes_and_links_reach_a_member(project, tmp_path):
    project.write("vendor/audit/job", "inside", 0o755)
    project.write("vendor/audit/.git", "gitdir: ...")
    project.write("../company/private", "outside", 0o600)
    (project.folder / "roles/agent/empty").mkdir(mode=0o700)
    links = {"audit": "../vendor/audit", "company": "../../company", "agent/run": "../audit/job", "agent/top": "../.."}
    links |= {"agent/gone": "/nowhere", "agent/self": "self", "agent/up": "..", "agent/logs": tmp_path / "company"}
    for name, target in links.items():
        (project.folder / "roles" / name).symlink_to(target)
    config_bundle._pack_tree(project.topology, tmp_path / "tree.tar")
    (tree := tmp_path / "opt").mkdir()
    subprocess.run(["tar", "-xpf", "../tree.tar", "project"], cwd=tree, check=True)
    roles = tree / "project/roles"
    modes = [(roles / name).stat().st_mode & 0o777 for name in ("agent/run", "company/private", "agent/empty")]
    assert modes == [0o755, 0o600, 0o700] and (roles / "company/private").read_text() == "outside"
    assert [name for name in links if not (roles / name).is_symlink()] == ["company"]
    assert not (roles / "audit/.git").exists() and not (roles / "agent/top/keys").exists()
    assert "link roles/agent/logs without its target" in config_bundle.warnings(project.topology)[0]


def test_the_version_follows_content_and_modes_but_no_umask(project):
    def version(text, mode):
        project.write("files/motd", text, mode)
        return config_bundle.version(project.topology)

    project.write(DEPLOY, 'files.put(src="files/motd")')
    first = version("a", 0o644)
    assert len({first, version("b", 0o644), version("a", 0o755), version("a", 0o600)}) == 4
    project.write(".env", "changed")
    assert version("a", 0o664) == first
    subprocess.run(["chmod", "-R", "go=", project.folder], check=True)
    assert version("a", 0o600) == first


def test_validate_takes_the_bundle_for_roles_on_ec2(project):
    cases = validation.choose(["agent", "redis"], "trixie", None, "none", "validate")
    assert {case.role: case.on_ec2 and case.on_ec2.name for case in cases} == {"agent": "evening", "redis": None}


@pytest.mark.parametrize("folder", ["site", "files/site"])
@pytest.mark.parametrize("patterns", ['["*.pem", "*/.env", computed]', "PRIVATE"])
def test_what_a_sync_excludes_stays_out(project, folder, patterns):
    for name in ("index.html", "tls.pem", ".env", "dumps/users.sql", "css/dumps/a.css"):
        project.write(f"{folder}/{name}")
    call = f'files.sync("{folder}", "/srv", exclude={patterns}, exclude_dir="dumps")'
    project.write(DEPLOY, f'PRIVATE = ("*.pem", "*/.env")\n{call}')
    with project.unpacked():
        packed = {path.name for path in (project.member / "project" / folder).rglob("*") if path.is_file()}
    assert (packed, config_bundle.warnings(project.topology)) == ({"index.html", "a.css"}, [])


def test_a_private_file_that_a_sync_would_copy_is_named(project):
    project.write(DEPLOY, 'files.sync("data", "/srv")')
    [warning] = config_bundle.warnings(project.topology)
    assert "names data/.env, which" in warning and project.packed() == ["data/a.conf", "data/b.txt"]


def test_instances_get_the_projects_pins_of_jars(project):
    project.write("jars/pom.xml", "<artifactId>hbase-server</artifactId>")
    project.write("jars/SHA256SUMS", f"{'0' * 64}  a-1.jar\n")
    project.write("jars/target/a-1.jar")
    with project.unpacked():
        assert {path.name for path in (project.member / "project/jars").iterdir()} == {"pom.xml", "SHA256SUMS"}


def test_others_cannot_write_to_the_files_and_folders_of_a_bundle(project, tmp_path):
    project.write(DEPLOY, mode=0o666)
    (project.folder / "roles/agent").chmod(0o777)
    with tarfile.open(tmp_path / "tree.tar", "w") as archive:
        ProjectFiles(project.topology).listing.pack(archive, "top")
        assert [archive.getmember(f"top/{name}").mode for name in (DEPLOY, "roles/agent")] == [0o664, 0o775]


OF_PRODUCTION = {
    "group_data/production.py": 'assert False, "it has run"\nimport partners\nkey = open("keys/id").read()',
    "partners.py": 'open("data/b.txt")',
    "group_data/billing.py": "billing_account = 7",
    "roles/billing/files/licence": "",
    "templates/billing/login.j2": "",
}
BILLING = 'from roles.billing.deploy import billing\nif "{}" in host.groups:\n    billing()'


def packed_beside_production(tmp_path, files):
    """The files in the bundle of `evening`, and its warnings. Only `production` has the role `billing`."""
    project = Project(tmp_path)
    project.write("inventories/production.yml", "name: production\ngroups: {pay: {roles: [billing]}}")
    for name, text in {**OF_PRODUCTION, "roles/billing/deploy.py": 'def billing(): open("app/x")', **files}.items():
        project.write(name, text)
    with using_project(project.folder):
        chosen = ProjectFiles(load("evening"))
        return chosen.listing.files - {"primetime.toml", DEPLOY, "roles/billing/deploy.py", *files}, [
            *chosen.warnings()
        ]


@pytest.mark.parametrize("deploy", ["", BILLING.format("billing"), 'open_to = ["billing"]'])
def test_a_bundle_has_no_file_that_only_another_topology_uses(tmp_path, deploy):
    assert packed_beside_production(tmp_path, {"deploy.py": deploy}) == (set(), [])


@pytest.mark.parametrize(
    ("files", "needed"),
    [
        ({"deploy.py": BILLING.format("collector")}, {"app/x", "roles/billing/files/licence"}),
        ({"deploy.py": 'local.include("roles/billing/deploy.py")'}, {"app/x", "templates/billing/login.j2"}),
        ({DEPLOY: 'files.template("templates/billing/login.j2")'}, {"templates/billing/login.j2"}),
        ({DEPLOY: "from group_data.production import key"}, {"group_data/production.py", "keys/id"}),
        ({"deploy.py": BILLING.format("billing"), "roles/billing/deploy.py": 'open("keys/id")'}, {"keys/id"}),
        ({"roles/billing/alerts.py": 'open("roles/billing/files/licence")'}, {"roles/billing/files/licence"}),
    ],
)
def test_a_bundle_has_the_files_of_another_topology_that_its_own_hosts_read(tmp_path, files, needed):
    assert packed_beside_production(tmp_path, files)[0] >= needed


def test_a_computed_path_does_not_pack_the_counterpart_of_another_topology(project):
    project.write("inventories/production.yml", "name: production")
    for name in ("evening", "production"):
        project.write(f"keys/{name}.pem")
    project.write(DEPLOY, 'files.put(src=f"keys/{host.data.topology_name}.pem")')
    assert config_bundle.unusual_files(project.topology) == ["keys/evening.pem"]
    assert "names keys/production.pem, which instances do not get" in config_bundle.warnings(project.topology)[0]


def test_a_bundle_keeps_the_variables_that_primetime_reads_for_every_topology(project):
    (paths.project() / "inventories").mkdir(exist_ok=True)
    (paths.project() / "inventories/other.yml").write_text("name: other\nroles: [collector, warehouse, jenkins]")
    others = other_topologies.OtherTopologies("own", ())
    assert [
        role for role in ("collector", "warehouse", "jenkins") if others.has_variables(f"group_data/{role}.py")
    ] == ["jenkins"]
