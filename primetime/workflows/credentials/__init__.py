"""Manages a cluster's secrets and its TLS certificate."""
