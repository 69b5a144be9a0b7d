"""Runs the deploys of a project as plain pyinfra does. The shortcuts of engine/ and facts/ are for built-in roles."""
