coterie_library(coterie_node
  SOURCES control_catch_up.cc control_keyspace.cc node.cc upgrade.cc feed/control_client.cc feed/delta_log.cc feed/feed_server.cc feed/map_feed.cc feed/map_follower.cc
          repair/damaged_stores.cc repair/failed_start.cc repair/rebuild_sources.cc repair/rebuilder.cc repair/rebuilt_control.cc
  DEPS coterie_node_shards coterie_node_route coterie_node_settings coterie_node_host coterie_node_control coterie_replication_leaderless)
coterie_test(node_test
  SOURCES control/apply_alter_test.cc control/apply_test.cc control/codec_test.cc control/default_replicas_test.cc control/needed_keyspace_test.cc
          control_machines_sim_test.cc control_moves_sim_test.cc control_sim_test.cc old_format_sim_test.cc undrain_sim_test.cc upgrade_sim_test.cc
          host/descriptors_test.cc host/disk_watch_test.cc host/gossip_test.cc host/identity_test.cc host/journal_test.cc host/memory_test.cc host/shard_table_test.cc
          host/call_codec_test.cc host/transit_memory_test.cc host/transport_restart_test.cc host/transport_sparse_test.cc host/transport_test.cc kind/kind_test.cc
          shards/lease_service_test.cc ordered/log_bounds_sim_test.cc ordered/membership_test.cc ordered/proposals_test.cc shards/quota_count_test.cc
          ordered/raft_codec_test.cc ordered/raft_replica_sim_test.cc ordered/read_scheduler_test.cc ordered/recovery_test.cc ordered/shared_engine_test.cc
          shards/parallel_scan_test.cc shards/scan_pacer_test.cc control/voters_test.cc feed/delta_log_test.cc feed/map_feed_sim_test.cc
  DEPS coterie_node coterie_runtime_sim coterie_storage_testing)
coterie_test(node_transport_priority_test ALONE SOURCES host/transport_priority_test.cc DEPS coterie_node_host coterie_runtime_real)
coterie_test(node_lost_log_test
  SOURCES host/peer_keys_sim_test.cc ordered/lost_log_test.cc repair/rebuild_sim_test.cc
  DEPS coterie_node coterie_runtime_sim)

coterie_test(node_mutants_test SOURCES ordered/catch_up_mutants_test.cc
  shards/lease_mutants_test.cc ordered/lost_log_mutants_test.cc ordered/read_lease_mutants_test.cc
  ordered/slow_follower_mutants_test.cc
  DEPS coterie_node coterie_runtime_sim coterie_storage_testing)
coterie_test(node_follow_mutant_test SOURCES follow_mutant_test.cc large_cluster_mutants_test.cc LONG "LargeClusterMutants.*"
  DEPS coterie_node coterie_runtime_sim coterie_storage_testing)
coterie_fuzz(node_peer_fuzz SOURCES peer_fuzz.cc DEPS coterie_node)
