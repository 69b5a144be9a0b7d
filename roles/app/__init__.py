"""App: the application that a topology declares, in two slots behind a proxy on each host."""

BUILT_IN = "app"
