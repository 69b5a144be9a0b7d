"""Guard: keeps an EC2 instance until its spool is shipped."""

BUILT_IN = "guard"
