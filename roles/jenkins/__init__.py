"""Jenkins: validates roles, bakes images and deploys. Its agents do the work."""

BUILT_IN = "jenkins"
