"""Judges whether a host's services work. `ask` sends `units` and `answers` to the host, and `probe` runs there too."""
