coterie_library(coterie_sql_state
  SOURCES actor.cc advisory_locks.cc catalog_lease.cc catalog_reader.cc channels.cc database.cc database_copy.cc fiber.cc key_grants.cc nested.cc
          node_memory.cc object_rights.cc offloader.cc past_reads.cc planner_options.cc prepared.cc rights.cc routine_settings.cc search_settings.cc
          sequences.cc session_state.cc setting_table.cc settings.cc snapshot.cc snapshot_id.cc stored_settings.cc sweeper.cc tablespaces.cc trigger_data.cc
          unused_tablespaces.cc vector_indexer.cc vector_indexes.cc work.cc work_catalog.cc work_effects.cc work_ingest.cc work_large.cc work_rows.cc work_short.cc work_storages.cc activity/counters.cc
          activity/monitor.cc activity/progress.cc activity/session_activity.cc activity/session_report.cc activity/statement_table.cc
          activity/deadlock_detector.cc activity/transaction_ids.cc activity/wait_graph.cc lock_wait.cc work_watcher.cc
          statistics/refresher.cc statistics/statistics_cache.cc statistics/transaction_statistics.cc
          work_locks.cc locks/catalog_change.cc locks/lock_manager.cc locks/lock_owner.cc locks/schema_commit.cc locks/schema_locks.cc
          locks/statement_locks.cc log_trimming.cc logins.cc old_grants.cc
  DEPS coterie_sql_expr coterie_sql_stats coterie_node_access coterie_node_route coterie_resilience coterie_runtime_fiber coterie_service_relay coterie_txn xxhash)
