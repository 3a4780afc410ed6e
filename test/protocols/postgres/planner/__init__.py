"""Drawn schemas and queries, and their comparison with PostgreSQL by results and by rows read."""
