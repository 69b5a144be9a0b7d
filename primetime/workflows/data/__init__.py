"""Backs up, restores, archives, queries and erases a cluster's data."""
