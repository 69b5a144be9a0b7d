"""Compares the firewall in the kernel with its file. The unit stays active when another program deletes the rules."""

import re
import shlex

from primetime.core.paths import program_beside

RULES = "/etc/primetime/base/firewall.nft"
_SEPARATOR = "-- primetime --"
COMMAND = shlex.join(["sh", "-c", program_beside(__file__, "loaded_rules.sh"), "loaded_rules", RULES, _SEPARATOR])
NOT_LOADED = "the firewall is not loaded"
_ELEMENTS = re.compile(r"\s*elements = \{([^}]*)\}")


def difference(output: str) -> str | None:
    """Describe how the kernel differs, from the output of COMMAND. Empty if it does not; None if that is unknown.

    Missing users are no difference, because roles add theirs later (`allow_user`).
    """
    loaded, declared, allowed = (part.strip() for part in [*output.split(_SEPARATOR), "", ""][:3])
    if not loaded.startswith("table inet primetime {"):
        return NOT_LOADED
    if not declared:
        return None
    rules = _ELEMENTS.sub("", loaded)
    if rules != declared:
        lines = sorted({*map(str.strip, rules.splitlines())} ^ {*map(str.strip, declared.splitlines())})
        return f"different rules: {'; '.join(filter(None, lines)) or 'only their order'}"
    users = {user.strip() for elements in _ELEMENTS.findall(loaded) for user in elements.split(",")}
    undeclared = sorted(users - set(allowed.splitlines()))
    return f"undeclared users (uid . port): {', '.join(undeclared)}" if undeclared else ""


def list_public_ports(rules: str) -> dict[int, str]:
    """Port → the group whose service has it, for the ports that the text of RULES opens to the audience."""
    untracked = re.search(r"tcp dport \{ ([\d, ]+) \} notrack", rules)
    public = untracked[1].split(", ") if untracked else []
    flows = re.findall(r'\} tcp dport (\d+) accept comment "(\w+) ', rules)
    return {int(port): group for port, group in flows if port in public}
