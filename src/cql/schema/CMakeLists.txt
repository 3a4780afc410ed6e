coterie_library(coterie_cql_schema SOURCES catalog.cc define.cc define_view.cc index_options.cc options.cc schema.cc statements.cc
  DEPS coterie_cql_parse coterie_placement xxhash)
