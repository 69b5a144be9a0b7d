"""Plans, creates, converges, verifies and deletes a cluster."""
