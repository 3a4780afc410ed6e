coterie_library(coterie_model_kv
  SOURCES apply.cc command_codec.cc command_options.cc dead_ranges.cc event_reader.cc history.cc import.cc key_cache.cc layout.cc lease_keeper.cc lease_table.cc
          held_history.cc minitransaction.cc
          pending.cc prefetch.cc purge.cc range.cc range_backwards.cc range_index.cc range_reader.cc receipts.cc snapshot.cc staged_txn.cc
          store.cc txn.cc validate.cc watch_hub.cc writer.cc
          checkpoint.cc client_view.cc deletion_log.cc redis_model.cc
          apply_effects.cc clear.cc resident_memory.cc resident_reads.cc resident_table.cc table_upkeep.cc unversioned.cc
          undo_list.cc version_iterator.cc version_lists.cc
  DEPS coterie_model_redis_keys coterie_storage coterie_proto_coterie xxhash)
coterie_test(model_kv_test SOURCES conformance_test.cc conformance_txn_test.cc conformance_watch_test.cc held_history_test.cc import_test.cc lease_keeper_test.cc minitransaction_test.cc naive_model.cc parts_test.cc property_test.cc range_reader_test.cc redis_model_test.cc redis_property_test.cc staged_txn_test.cc turns_test.cc DEPS coterie_model_kv)
coterie_benchmark(model_kv_bench SOURCES apply_bench.cc DEPS coterie_model_kv benchmark::benchmark GTest::gtest)
coterie_fuzz(model_kv_command_fuzz SOURCES command_fuzz.cc DEPS coterie_model_kv GTest::gtest)
