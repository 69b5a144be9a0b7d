"""Copies a show's events into a table of another database: PostgreSQL, MySQL or MariaDB."""
