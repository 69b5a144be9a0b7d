"""Base: names, log limits, and the tools that all other roles need."""

BUILT_IN = "base"
