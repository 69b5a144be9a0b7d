"""Backup: takes the backups that a topology schedules with `backup:`, on the hosts of HBase's masters."""

BUILT_IN = "backup"
