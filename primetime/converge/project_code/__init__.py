"""Runs the deploys of a project as plain pyinfra does. The shortcuts of engine/ and facts/ are for built-in roles.

docs/develop/pyinfra.md has the differences from `pyinfra -y` that most deploys meet. These are the rare ones:

- `files.get` and `local.shell` start at the project's folder. The umask 022 also applies to `files.get`.
- A mode that `files.sync` or `files.put` copies from its source loses the write permission for others.
- `CONNECT_TIMEOUT` has no effect. `_serial` and `_parallel` take hosts in the topology's order.
- A `config.py` that does not name `pyinfra` is not run. `FAIL_PERCENT` counts all hosts of the converge, also those
  without the role. `RETRY` and `RETRY_DELAY` apply, although pyinfra's command overwrites them.
- In group_data/, `__all__` has no effect, and other names with a leading underscore stay private.
- An error in a deploy stops `converge`, but is one failed check in `verify`. An error in `settings.py` or group_data/
  stops every command, but a topology's own file there runs only for that topology and for `check`.
- A failure also skips the roles that have the failed one in `needs`. In a role with `services`, it stops `_serial`
  operations on the other hosts.
- A dry run evaluates operations and `_if` in advance. Those that need an earlier change, or follow a script, "may
  change". A Python `if` around `server.shell` is invisible to `verify`.
- Each command has a session of OpenSSH instead of paramiko, and files go through `cat` instead of sftp.
- A local host has the ordinary packages before a role's code is read, except in a dry run or saved plan that gives an
  existing host its first such role.
"""
