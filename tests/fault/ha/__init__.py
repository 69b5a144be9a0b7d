"""One redundant store carries all these tests. The last release creates and fills it, and this revision upgrades it.

This is a package, so that the cluster is deleted after the last of its files. Each test leaves the store whole.
"""
