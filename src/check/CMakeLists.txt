find_package(simdjson REQUIRED)
coterie_library(coterie_check
  SOURCES history.cc history_json.cc history_edn.cc store_model.cc linearizable.cc witness.cc
          event_log.cc revision_order.cc watch_order.cc availability.cc
          dependencies.cc serializable.cc register_history.cc sequential.cc session_guarantees.cc
          final_reads.cc log.cc pipeline.cc queue.cc registers.cc sets.cc
          list_append.cc list_versions.cc
          leases.cc locks.cc watches.cc
  DEPS coterie_json coterie_base fmt::fmt)
target_link_libraries(coterie_check PRIVATE simdjson::simdjson)

coterie_library(coterie_check_testing SOURCES simulated_store.cc DEPS coterie_check)
coterie_test(check_witness_mutants_test SOURCES witness_mutant_test.cc
  DEPS coterie_check coterie_check_testing)
coterie_test(check_coordination_test SOURCES coordination_test.cc LONG CoordinationCheckersLong.*
  DEPS coterie_check)
coterie_test(check_log_test SOURCES log_test.cc pipeline_test.cc LONG LogTrace.*Long DEPS coterie_check)
coterie_test(check_queue_test SOURCES queue_test.cc LONG CheckQueueLong.* DEPS coterie_check)
coterie_test(check_test SOURCES history_test.cc linearizable_test.cc revision_order_test.cc
             watch_order_test.cc availability_test.cc serializable_test.cc
             sequential_test.cc session_guarantees_test.cc sets_test.cc
  DEPS coterie_check coterie_check_testing)
coterie_test(check_list_append_test SOURCES list_append_test.cc LONG ListAppendLong.* DEPS coterie_check)
