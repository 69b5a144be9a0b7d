"""Live counts in Redis."""
