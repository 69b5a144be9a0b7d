"""Java: shared by roles with JVM daemons. It has no inventory group of its own."""

BUILT_IN = "java"
