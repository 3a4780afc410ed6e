coterie_library(coterie_cql
  SOURCES bind_modify.cc bind_select.cc binder.cc call.cc changes.cc conditional.cc definitions.cc describe.cc engine.cc entry_repair.cc expression.cc functions.cc
          index.cc index_range.cc index_sweeper.cc mutation.cc page_builder.cc prepared.cc request_memory.cc roles.cc row.cc run_select.cc run_writes.cc session.cc system_tables.cc
          cell_properties.cc collection_functions.cc math_functions.cc similarity.cc text_match.cc topology.cc trace.cc view_entries.cc view_read.cc where.cc
  DEPS coterie_cql_schema coterie_json coterie_node_access coterie_node_tables coterie_security icuuc)
coterie_fuzz(cql_statement_fuzz SOURCES statement_fuzz.cc DEPS coterie_cql)
