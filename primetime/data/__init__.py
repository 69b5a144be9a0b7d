"""The data area: formats and clients of the stores, archives and backups."""
