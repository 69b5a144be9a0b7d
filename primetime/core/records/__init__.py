"""Records who did what, and with which result."""
