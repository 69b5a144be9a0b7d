"""The seeded state of a demo: past shows with their audience, reproducible from a seed."""
