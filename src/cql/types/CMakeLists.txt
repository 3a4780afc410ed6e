coterie_library(coterie_cql_types SOURCES error.cc json.cc key.cc number.cc text.cc type.cc value.cc
  DEPS coterie_model_tables coterie_sql_types cctz gmpxx gmp fmt::fmt)
coterie_test(cql_types_test SOURCES key_test.cc DEPS coterie_cql_types)
