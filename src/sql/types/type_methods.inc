// Written by facts.py from the catalogs of PostgreSQL 15.18.
