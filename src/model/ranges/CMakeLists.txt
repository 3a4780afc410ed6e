coterie_library(coterie_model_ranges
  SOURCES applier.cc bounds.cc changes.cc commit_cache.cc conversion.cc gate.cc gate_blocks.cc gate_commits.cc gate_lock_policy.cc gate_rows.cc ingestion.cc intent_summary.cc pending_writes.cc layout.cc load.cc locks.cc lookups.cc old_intents.cc prefetch.cc read_ahead.cc reading.cc right_side.cc run_view.cc runs.cc store.cc timestamp_cache.cc tombstones.cc deleted_changes.cc gate_bulk.cc page_locks.cc quiet_spans.cc removals.cc span_deletions.cc span_intents.cc version_cache.cc version_sweep.cc write_tracker.cc
          gate_lists.cc list_reading.cc range_locks.cc
          dead_spans.cc intent_walk.cc live_walk.cc page_builder.cc version_walk.cc
  DEPS coterie_sql_fold coterie_txn coterie_model_kv coterie_storage coterie_proto_coterie)

# Coordinators against these leaders: the room of transactions cannot know them.
set(simulation ${CMAKE_SOURCE_DIR}/src/txn/testing/simulated_ranges.cc
               ${CMAKE_SOURCE_DIR}/src/txn/testing/simulated_borders.cc
               ${CMAKE_SOURCE_DIR}/src/txn/testing/simulated_leaders.cc
               ${CMAKE_SOURCE_DIR}/src/txn/testing/simulated_runs.cc
               ${CMAKE_SOURCE_DIR}/src/txn/testing/simulated_deletions.cc
               ${CMAKE_SOURCE_DIR}/src/txn/testing/simulated_savepoints.cc
               ${CMAKE_SOURCE_DIR}/src/txn/testing/simulated_two_steps.cc)
coterie_test(txn_test
  SOURCES bounds_test.cc changes_test.cc cost_test.cc lookups_test.cc pending_writes_test.cc property_test.cc read_ahead_test.cc runs_test.cc write_tracker_test.cc ${CMAKE_SOURCE_DIR}/src/txn/random_test.cc ${CMAKE_SOURCE_DIR}/src/txn/scenario_test.cc
          ${CMAKE_SOURCE_DIR}/src/txn/two_steps_test.cc ${simulation}
  DEPS coterie_model_ranges coterie_check)
coterie_test(txn_mutants_test SOURCES ${CMAKE_SOURCE_DIR}/src/txn/mutants_test.cc ${CMAKE_SOURCE_DIR}/src/txn/numbered_writes_test.cc span_deletion_test.cc
  ${CMAKE_SOURCE_DIR}/src/txn/short_transactions_test.cc ${CMAKE_SOURCE_DIR}/src/txn/departures_test.cc ingestion_test.cc
  ${simulation}
  ${CMAKE_SOURCE_DIR}/src/txn/lock_waits_test.cc ${CMAKE_SOURCE_DIR}/src/txn/partial_snapshot_test.cc
  ${CMAKE_SOURCE_DIR}/src/txn/key_list_test.cc
  LONG SpanDeletion.MutantsDie
  DEPS coterie_txn coterie_model_ranges coterie_check)
coterie_test(dead_spans_test SOURCES dead_spans_test.cc
  DEPS coterie_model_ranges coterie_storage_rocksdb coterie_runtime_real)
