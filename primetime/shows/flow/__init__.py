"""Judges from the hosts' metrics whether votes flow."""
