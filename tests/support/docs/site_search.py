"""Asks the search of the built site, by running its script in Node."""

import json
import subprocess
from pathlib import Path

# A reader's search words, and the page that answers the question.
QUESTIONS = {
    "cost of a show on EC2": "run/first-show.md",
    "demo on Mac": "start/demo.md",
    "add a collector": "run/change.md",
    "firewall ports": "hosts/connections.md",
    "result for graphics": "run/polls.md",
    "disk full": "repair/troubleshooting.md",
    "upgrade primetime": "upgrade.md",
    "renew certificate": "run/https.md",
    "send a vote curl": "develop/clients.md",
    "GDPR": "data/delete.md",
    "restore backup": "data/backup.md",
    "HBase heap size": "run/store.md",
    "install a package on all hosts": "develop/add-a-role.md",
    "authenticate viewers token": "develop/clients.md",
    "roll back app deploy": "develop/apps.md",
    "demo without root": "start/demo.md",
    "offline install": "start/install.md",
    "exit code": "commands.md",
    "upgrade stop": "upgrade.md",
    "Ubuntu arm64 tested": "supported.md",
    "how long until poll result": "performance.md",
    "stop instances between shows save money": "hosts/ec2-details.md",
    "replace a dead server": "hosts/servers.md",
    "bastion jump host": "hosts/connections.md",
    "take a host out of service": "run/change.md",
    "revoke ssh key": "run/security.md",
    "security updates": "run/change.md",
    "show runs longer keep collectors": "run/show.md",
    "reopen poll": "run/polls.md",
    "silence alert": "run/monitoring.md",
    "export CSV": "data/export.md",
    "data retention days": "data/delete.md",
    "GitHub Actions deploy": "test/pipeline.md",
}
# Whole questions, of which not every word is on the page. A model wrote them, and chose their pages.
PLAIN_QUESTIONS = {
    "how do I delete one viewer's data": "data/delete.md",
    "redis is down": "repair/troubleshooting.md",
    "how do I open a poll": "run/polls.md",
    "what does a show cost on AWS": "run/first-show.md",
    "can I run the demo on my Mac": "start/demo.md",
    "how can I get the votes into a spreadsheet": "data/export.md",
    "how do I restore a backup": "data/backup.md",
    "my certificate has expired": "runbooks/CertificateExpired.md",
    "how do I write my own role": "develop/add-a-role.md",
    "a colleague has left the company": "run/security.md",
    "why is the result not final": "run/poll-rules.md",
    "how do I upgrade to a new version": "upgrade.md",
    "how can a web page send a vote": "develop/clients.md",
    "where do I find the logs of a host": "run/monitoring.md",
    "how do I get alerts in Slack": "run/monitoring.md",
    "can I use my own servers instead of EC2": "hosts/servers.md",
    "how do I deploy a Django app": "develop/apps.md",
    "how can the producer close the voting": "run/desk.md",
    "how do I run a load test": "test/load.md",
    "we have lost the whole cluster": "repair/total-loss.md",
}


def search(site: Path, queries: list[str]) -> dict[str, list[str]]:
    """Return the pages that each query finds, in the order in which the site shows them."""
    command = ["node", Path(__file__).with_suffix(".mjs"), site, *queries]
    found = json.loads(subprocess.check_output(command, text=True))
    return {query: list(map(_page, locations)) for query, locations in found.items()}


def _page(location: str) -> str:
    return location.partition("#")[0].removesuffix(".html") + ".md"
