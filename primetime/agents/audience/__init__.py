"""Audience: viewers' past, audiences and suggestions, computed by DuckDB after a show, served from PostgreSQL."""
