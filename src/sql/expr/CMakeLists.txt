coterie_library(coterie_sql_expr
  SOURCES collations.cc derivation.cc expression.cc indexed_call.cc result_fields.cc
  DEPS coterie_sql_catalog)
