"""HBase's tables: events, ledger, dead letters and forgotten viewers."""
