"""Deletes shows and viewers from all stores, also by age."""
