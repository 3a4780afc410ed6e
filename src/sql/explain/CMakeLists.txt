coterie_library(coterie_sql_explain
  SOURCES columns.cc describe.cc explanation.cc identity.cc
  DEPS coterie_sql_run)
