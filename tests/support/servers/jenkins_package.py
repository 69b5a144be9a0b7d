"""A signed Debian repository on jenkins-1, whose package `jenkins` has another program as its war."""

import hashlib
import shutil
import subprocess
from pathlib import Path

from primetime.artifacts import debs
from primetime.core.paths import REPO
from primetime.inventory.live import live
from primetime.topology import load
from roles.jenkins.settings import Jenkins
from tests.conftest import Cli

STAND_IN = REPO / "tests" / "jenkins" / "StandIn.java"


def copy(cli: Cli, path: Path, to: str) -> None:
    config = live(load(str(cli.topology))).located["jenkins-1"].ssh_config
    subprocess.run(["scp", "-q", "-F", config, "-r", path, f"jenkins-1:{to}"], check=True)


def publish(cli: Cli, war: Path, scratch: Path) -> dict[str, str]:
    """Create the repository, with the declared version and a newer one, and return the settings that name it."""
    folder, home = scratch / "jenkins-repository", scratch / "gpg"
    folder.mkdir()
    home.mkdir(mode=0o700)
    for version in (Jenkins.version, "9.9"):
        tree = scratch / version
        for each in ("DEBIAN", "usr/share/java", "lib/systemd/system"):
            (tree / each).mkdir(parents=True)
        shutil.copy(war, tree / "usr/share/java/jenkins.war")
        (tree / "lib/systemd/system/jenkins.service").write_text("[Service]\nExecStart=/bin/false\n")
        (tree / "DEBIAN/control").write_text(
            f"Package: jenkins\nVersion: {version}\nArchitecture: all\nMaintainer: a test\nDescription: a test\n"
        )
        deb = folder / f"jenkins_{version}_all.deb"
        subprocess.run(["dpkg-deb", "--build", "-Znone", tree, deb], check=True, capture_output=True)
    index, release = folder / "Packages", folder / "Release"
    index.write_text("\n".join(debs.stanza(deb) for deb in sorted(folder.glob("*.deb"))))
    digest = hashlib.sha256(index.read_bytes()).hexdigest()
    release.write_text(f"Origin: a test\nSHA256:\n {digest} {index.stat().st_size} Packages\n")
    gpg = ["gpg", "--homedir", str(home), "--batch", "--quiet", "--passphrase", ""]
    subprocess.run([*gpg, "--quick-generate-key", "a test", "ed25519", "sign", "never"], check=True)
    subprocess.run([*gpg, "--clearsign", "-o", folder / "InRelease", release], check=True)
    subprocess.run([*gpg, "--armor", "--export", "-o", scratch / "key.asc"], check=True)
    listed = subprocess.run([*gpg, "-k", "--with-colons"], check=True, capture_output=True, text=True).stdout
    (fingerprint,) = [line.split(":")[9] for line in listed.splitlines() if line.startswith("fpr")]
    copy(cli, folder, "/srv/")
    return {
        "jenkins_repository": f"file:/srv/{folder.name}",
        "jenkins_repository_path": "./",
        "jenkins_key": str(scratch / "key.asc"),
        "jenkins_key_fingerprint": fingerprint,
    }
