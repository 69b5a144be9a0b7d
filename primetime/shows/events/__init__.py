"""Reads the stored events of a show."""
