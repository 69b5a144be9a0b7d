"""Workflows that exist only on EC2."""
