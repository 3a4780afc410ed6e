coterie_library(coterie_crdt SOURCES cell.cc cell_codec.cc lww_map.cc DEPS coterie_clock)
coterie_test(crdt_test
  SOURCES cell_test.cc laws_test.cc testing/execution.cc
  DEPS coterie_crdt)
coterie_fuzz(crdt_cell_fuzz SOURCES cell_fuzz.cc DEPS coterie_crdt)
