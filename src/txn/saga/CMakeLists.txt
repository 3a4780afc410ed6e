find_package(simdjson REQUIRED)
coterie_library(coterie_txn_saga SOURCES definition.cc fold.cc orders.cc parse.cc template.cc
  DEPS coterie_json coterie_base coterie_resilience coterie_proto_coterie fmt::fmt)
target_link_libraries(coterie_txn_saga PRIVATE simdjson::simdjson)
coterie_test(saga_test SOURCES definition_test.cc fold_test.cc testing/simulated_saga.cc DEPS coterie_txn_saga)

coterie_test(saga_mutants_test SOURCES mutants_test.cc testing/simulated_saga.cc DEPS coterie_txn_saga)
