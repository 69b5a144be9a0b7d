"""Predicts the changes of a converge, and saves them as a plan."""
