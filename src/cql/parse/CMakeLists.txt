coterie_library(coterie_cql_parse SOURCES access.cc definitions.cc statements.cc terms.cc tokens.cc DEPS coterie_cql_types)
