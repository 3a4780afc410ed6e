coterie_library(coterie_node_redis
  SOURCES all_keys.cc blocked_clients.cc commands.cc expiring_keys.cc effects.cc following.cc forwarded_jobs.cc garbage.cc history.cc
          large_jobs.cc large_reads.cc large_removals.cc leader_jobs.cc other_database.cc paxos.cc pipeline_jobs.cc queues.cc raft.cc range_jobs.cc
          range_keys.cc range_lines.cc read_records.cc register_view.cc submit.cc transaction.cc user_registers.cc waiting.cc
          other_reactor.cc expiry.cc expiry_passes.cc key_conversion_job.cc key_reservations.cc keyspace_jobs.cc
          pipeline.cc pipeline_reads.cc pipeline_routing.cc
          shards/across_shards.cc followed_keyspace.cc shards/leader_balance.cc shards/shard_routing.cc
          job_commands.cc log_prewriter.cc request_memory.cc snapshot_exports.cc
          cache/access_reports.cc cache/cache.cc cache/deadline_expiry.cc cache/eviction.cc cache/memory_use.cc cache/victim_picker.cc
  DEPS coterie_model_redis_commands coterie_node_route fmt::fmt)

coterie_test(node_redis_mutants_test SOURCES mutants_test.cc
  DEPS coterie_node_redis coterie_model_redis_commands coterie_net coterie_placement coterie_storage)

coterie_test(node_redis_effects_test SOURCES effects_test.cc in_place_test.cc pipeline_jobs_test.cc
  DEPS coterie_node_redis coterie_net coterie_placement coterie_storage)

coterie_test(node_redis_test
  SOURCES any_words_test.cc batch_test.cc blocked_clients_test.cc collections_test.cc following_test.cc functions_test.cc
          history_test.cc key_records_test.cc lists_test.cc other_database_test.cc packs_test.cc paxos_test.cc scripting_test.cc
          shards/shards_test.cc strings_test.cc transaction_test.cc
  DEPS coterie_node_redis coterie_net coterie_placement coterie_storage)
coterie_test(node_redis_large_test SOURCES large_operations_test.cc
  DEPS coterie_node_redis coterie_net coterie_placement coterie_storage)
coterie_test(node_redis_costs_test SOURCES command_costs_test.cc ranks_test.cc streams_test.cc
  DEPS coterie_node_redis coterie_net coterie_placement coterie_storage)
set(memory_ranges ${CMAKE_SOURCE_DIR}/src/sql/testing/memory_ranges.cc)
coterie_test(node_redis_peer_test SOURCES peer_test.cc redis8_test.cc scripts_peer_test.cc ${memory_ranges}
  DEPS coterie_node_redis coterie_net coterie_placement coterie_sql coterie_storage)
coterie_test(node_redis_range_commands_test SOURCES cache/cache_test.cc expiry_test.cc field_expiry_test.cc range_commands_test.cc sampling_test.cc ${memory_ranges}
  DEPS coterie_node_redis coterie_model_redis_commands coterie_net coterie_placement coterie_sql coterie_storage)
