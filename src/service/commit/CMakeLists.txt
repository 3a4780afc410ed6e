find_package(simdjson REQUIRED)
coterie_library(coterie_node_commit
  SOURCES commit_run.cc commits.cc operations.cc participants.cc range_records.cc register_records.cc watch.cc
  DEPS coterie_json coterie_txn_commit coterie_net coterie_node_host coterie_node_route coterie_clock coterie_keyspace coterie_proto_coterie
       fmt::fmt)
target_link_libraries(coterie_node_commit PRIVATE simdjson::simdjson)
coterie_test(node_commit_test SOURCES commit_run_test.cc DEPS coterie_node_commit coterie_node coterie_runtime_sim)
