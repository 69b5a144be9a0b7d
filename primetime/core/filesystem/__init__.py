"""Locks, flushes and free space of files and folders."""
