"""A deploy that calls each built-in role on a host without a topology, and prints their errors as JSON."""

import ast
import json

from pyinfra import host

from primetime.core.paths import REPO

host.get_fact = lambda fact, *_, **__: fact.default()  # so that no command runs on this machine

names = {}
for node in ast.walk(ast.parse((REPO / "deploy.py").read_text())):
    if isinstance(node, ast.ImportFrom):
        exec(ast.unparse(node), names)
roles = {name: value for name, value in names.items() if hasattr(value, "_inner")}  # those with @deploy
errors = {}
for name, role in roles.items():
    if name.endswith("_finish_start"):  # never reached, because the role's first function fails
        continue
    try:
        role._inner()
    except Exception as error:
        errors[name] = repr(error)
print(json.dumps(errors))

roles["redis"]()  # pyinfra itself reports this error
