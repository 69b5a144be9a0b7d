"""Changes to running hosts: health checks, draining, rolling restarts and removal."""
