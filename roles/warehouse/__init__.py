"""Warehouse: events of recent shows in PostgreSQL, for SQL queries."""

BUILT_IN = "warehouse"
