"""Compares the warehouse with HBase, reports its delay, and adds missing events."""
