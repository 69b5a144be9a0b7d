"""How to make the checks of moto, which replaces SQS and S3, fail."""

from tests.checks.breaking import CONVERGED, Break, changed

DECLARED = "/etc/primetime/moto/declared.json"
RESTART = "systemctl restart primetime-moto"  # it has what its declaration says, and nothing else
WRITTEN = f"moto: {CONVERGED}Write the queues and buckets of the app"
MADE = f"moto: {CONVERGED}Create the changed queues and buckets"


def lost(kind: str, without: str) -> Break:
    """Restart it on a declaration without them, which is then there again."""
    kept = f"cp -a {DECLARED} /run/declared; sed -i 's/{kind}/{without}/' {DECLARED}"
    return Break(f"{kept}; {RESTART}; cat /run/declared > {DECLARED}", RESTART, (MADE,))


BREAKS = {
    "has every queue of the app": lost('"jobs": {', '"others": {'),
    "has every bucket of the app": lost('"pictures"', '"others"'),
    "matches the declaration": changed(DECLARED, "1 s/{/{ /", WRITTEN, MADE),
}
