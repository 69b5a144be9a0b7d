"""Installs Python packages from lock files, and explains failed downloads."""
