"""Runs the tests for `primetime test`, and keeps their results. Its plugins for pytest are in ../suite/."""
