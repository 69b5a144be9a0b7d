"""The PostgreSQL warehouse: its client, and declared audiences."""
