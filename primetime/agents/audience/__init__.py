"""Viewer history, audiences and suggestions: computed by DuckDB after a show, and served from PostgreSQL.

To settle a show is to write its Parquet file and recompute the derived tables.
"""
