coterie_library(coterie_model_tables
  SOURCES cell.cc cursor.cc dead_runs.cc keys.cc prepare.cc range_deletions.cc read.cc requests.cc row_writer.cc stale_entries.cc store.cc store_caches.cc sweep.cc token.cc
  DEPS coterie_crdt coterie_placement coterie_replication_leaderless coterie_storage xxhash)
coterie_test(model_tables_test SOURCES store_test.cc DEPS coterie_model_tables)

coterie_test(model_tables_mutants_test SOURCES mutants_test.cc DEPS coterie_model_tables)
