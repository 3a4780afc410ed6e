coterie_library(coterie_sql_parse
  SOURCES columns.cc fields.cc library.cc parser.cc
  DEPS coterie_sql_common pg_query)
