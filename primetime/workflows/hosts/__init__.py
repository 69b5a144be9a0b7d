"""Workflows on running hosts: rolls, patches, logins and logs."""
