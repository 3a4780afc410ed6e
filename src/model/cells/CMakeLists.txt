coterie_library(coterie_model_cells
  SOURCES cache.cc change.cc contents.cc edit.cc edit_collections.cc layout.cc object.cc object_table.cc read.cc register.cc removal.cc store.cc value.cc visit.cc write_back.cc
  DEPS coterie_storage coterie_crdt coterie_replication_leaderless xxhash)
coterie_test(model_cells_test
  SOURCES contents_test.cc large_objects_test.cc property_test.cc store_test.cc whole_cells_test.cc testing/naive_model.cc
  DEPS coterie_model_cells)
coterie_benchmark(model_cells_bench SOURCES cells_bench.cc DEPS coterie_model_cells benchmark::benchmark)
coterie_fuzz(model_cells_mutation_fuzz SOURCES mutation_fuzz.cc DEPS coterie_model_cells)
