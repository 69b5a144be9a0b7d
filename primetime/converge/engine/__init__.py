"""Runs deploy.py with pyinfra: order of operations, failures, progress and the report."""
