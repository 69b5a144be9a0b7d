"""The seed of this run's random cases. A release run draws a new one, and prints it in its first line."""

seed = "0"
