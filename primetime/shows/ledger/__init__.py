"""Checks whether events are missing: compares the ledger with spools, rehearsals with HBase, live counts with both."""
