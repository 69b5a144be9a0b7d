"""Reads facts from hosts with few round trips, and caches them."""
