"""Plans, rehearses, extends and reports on shows."""
