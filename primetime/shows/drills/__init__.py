"""Drills: scenarios in Gherkin that send traffic to a cluster, break or change it, and check limits."""
