"""Which hosts a command waits for, for how long, and through which local port."""
