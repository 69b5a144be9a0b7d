"""Sends a burst of numbered updates, and certifies that none of them was lost."""
