"""An operator who knows only `plan`, `up` and `converge`, and otherwise types what the messages advise."""

import re

from tests.support.edited_store.commands import FAILED

KEEP = re.compile(r"(?:edit 1 of 2:|first) keep ([\w, -]+?) declared(?:, with (.+?) only on other hosts)?, and run")
REMOVE = re.compile(r"down .*?--node ([\w,-]+)")
MOST_COMMANDS = 60


class Interrupted(Exception):
    """The hosts have killed the command."""


class Operator:
    """`roles_of` has the last roles of each group that was ever declared. Hosts in `given_up` are never repaired."""

    def __init__(self, commands):
        self.commands, self.roles_of, self.given_up = commands, {}, set()
        self.gives_up_at_a_failure = False
        self.typed, self._refusals = [], set()

    def apply(self, groups):
        """Reach this declaration."""
        self._refusals.clear()
        self._declare(groups)
        _, plan = self._type("plan")
        if "edit 1 of 2" in plan:
            self._follow(plan)
        self._converge()

    def _declare(self, groups):
        self.commands.groups = dict(groups)
        self.roles_of |= groups
        self.typed.append("declare " + "; ".join(f"{name}: {' '.join(roles)}" for name, roles in groups.items()))

    def _type(self, *words):
        assert len(self.typed) < MOST_COMMANDS, self
        has_succeeded, output = self.commands.run(*words)
        self.typed.append(f"$ {' '.join(words)}\n{output}".strip())
        if self.commands.hosts.is_killed:
            self.typed[-1] = f"$ {' '.join(words)}, which is killed"
            raise Interrupted
        if not has_succeeded:
            refusal = (words, output, str(self.commands.groups))
            assert refusal not in self._refusals, f"the advice runs in a circle:\n{self}"
            self._refusals.add(refusal)
        return has_succeeded, output

    def _converge(self):
        self._type("up")
        self._insist("converge")

    def _insist(self, *words):
        """Type a command until it succeeds, or until its advice has removed the hosts that it names."""
        while set(words[1:]) <= self.commands.hosts.by_name.keys():
            has_succeeded, output = self._type(*words)
            if has_succeeded:
                return
            self._follow(output)

    def _follow(self, message):
        if keep := KEEP.search(message):
            self._keep_declared(keep[1].split(", "), (keep[2] or "").split(" and "))
        elif FAILED in message:
            self._repair(re.findall(r"^([\w-]+): .* failed$", message, re.MULTILINE))
        elif remove := REMOVE.search(message):
            self._insist("down", *remove[1].split(","))
        elif re.search(r"run \S+ converge", message):
            self._converge()
        elif re.search(r"run \S+ up", message):
            self._type("up")
        else:
            raise AssertionError(f"no advice to follow:\n{self}")

    def _keep_declared(self, names, moved):
        wanted, kept = self.commands.groups, {}
        for group in (name.removesuffix("-1") for name in names):
            kept[group] = [role for role in self.roles_of[group] if role not in moved] or ["base"]
        self._declare(wanted | kept)
        self._converge()
        self._declare(wanted)

    def _repair(self, names):
        if self.gives_up_at_a_failure:
            raise Interrupted
        assert not self.given_up.intersection(names), f"the way back needs the broken host:\n{self}"
        for name in names:
            self.commands.hosts.by_name[name].fails_to = ""

    def __repr__(self):
        return "\n".join(self.typed)
