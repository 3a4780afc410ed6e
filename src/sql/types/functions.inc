// Written by facts.py from the catalogs of PostgreSQL 15.18.
#include "sql/types/functions_1.inc"
#include "sql/types/functions_2.inc"
#include "sql/types/functions_3.inc"
