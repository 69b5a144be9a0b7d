"""Balancer: HAProxy in front of the collectors. EC2 uses a network load balancer instead."""

BUILT_IN = "balancer"
