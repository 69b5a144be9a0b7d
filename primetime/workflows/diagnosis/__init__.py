"""The work of `status`."""
