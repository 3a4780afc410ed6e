coterie_library(coterie_door_redis_ordered
  SOURCES all_keys.cc bit_fields.cc bits.cc blocked_clients.cc commands.cc common_subsequence.cc counts.cc cursors.cc encodings.cc expiring_keys.cc
          field_expiry.cc following.cc forwarded_jobs.cc functions.cc garbage.cc geo.cc geo_search.cc hashes.cc history.cc hyperloglogs.cc keys.cc known.cc kv.cc
          large_jobs.cc large_reads.cc large_removals.cc layout.cc leader_jobs.cc list.cc
          list_searches.cc lists.cc notifications.cc objects.cc other_database.cc paxos.cc pick.cc places.cc pops.cc queues.cc raft.cc
          range_jobs.cc range_keys.cc range_lines.cc ranks.cc read_records.cc register_view.cc scan.cc scripting.cc serialized.cc sets.cc sliced_run.cc sorted_sets.cc sorting.cc stream.cc
          stream_claims.cc stream_group.cc stream_groups.cc stream_id.cc stream_info.cc stream_reads.cc stream_words.cc streams.cc
          strings.cc submit.cc tools.cc transaction.cc user_registers.cc view.cc view_keys.cc view_ranges.cc waiting.cc
  DEPS coterie_door_redis_rdb coterie_door_redis_types coterie_door_redis_words coterie_door_redis_scripts coterie_clock coterie_model_kv coterie_node_route
       coterie_runtime_fiber fmt::fmt)

coterie_mutants(coterie_door_redis_ordered_mutants door/redis/ordered/mutants.h COTERIE_MUTANTS coterie_door_redis_ordered)
coterie_test(door_redis_ordered_mutants_test SOURCES mutants_test.cc
  DEPS coterie_door_redis_ordered_mutants coterie_net coterie_placement coterie_storage)

coterie_test(door_redis_ordered_test
  SOURCES any_words_test.cc batch_test.cc blocked_clients_test.cc collections_test.cc following_test.cc functions_test.cc
          history_test.cc kv_test.cc lists_test.cc other_database_test.cc paxos_test.cc ranks_test.cc scripting_test.cc streams_test.cc
          strings_test.cc transaction_test.cc
  DEPS coterie_door_redis_ordered coterie_net coterie_placement coterie_storage)
set(memory_ranges ${CMAKE_SOURCE_DIR}/src/sql/testing/memory_ranges.cc)
coterie_test(door_redis_ordered_peer_test SOURCES peer_test.cc scripts_peer_test.cc ${memory_ranges}
  DEPS coterie_door_redis_ordered coterie_net coterie_placement coterie_sql_fold coterie_storage LABELS peers)
coterie_test(door_redis_range_commands_test SOURCES field_expiry_test.cc range_commands_test.cc ${memory_ranges}
  DEPS coterie_door_redis_ordered_mutants coterie_net coterie_placement coterie_sql_fold coterie_storage)
