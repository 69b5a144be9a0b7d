"""A package, so that its files share one cluster, which is deleted after the last of them."""
