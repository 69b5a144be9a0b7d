"""The work of the command `poll`, which the desk shares."""
