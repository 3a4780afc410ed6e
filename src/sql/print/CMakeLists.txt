coterie_library(coterie_sql_print
  SOURCES calls.cc casts.cc definitions.cc expressions.cc from.cc operators.cc queries.cc range_table.cc references.cc windows.cc writes.cc
  DEPS coterie_sql_bind)
