// Written by facts.py from the catalogs of PostgreSQL 15.18.
#include "sql/types/operators_1.inc"
#include "sql/types/operators_2.inc"
