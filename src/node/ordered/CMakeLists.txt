coterie_library(coterie_node_ordered
  SOURCES apply_prefetch.cc appointed.cc event_consumers.cc event_group.cc event_in_order.cc kv_group.cc lease_service.cc log_health.cc lost_state.cc membership.cc metrics.cc old_maps.cc proposals.cc quota_count.cc quota_watch.cc raft_codec.cc
          raft_compaction.cc raft_group.cc raft_groups.cc raft_recovery.cc raft_replica.cc raft_status.cc range_borders.cc
          range_bounds.cc range_changes.cc range_decider.cc range_group.cc range_past.cc range_shards.cc range_survey.cc read_index.cc recovery.cc snapshot_order.cc snapshot_transfer.cc
          log_archive.cc log_archive_files.cc log_replay.cc log_retention.cc stream_group.cc stream_in_order.cc stream_queues.cc
  DEPS coterie_consensus_raft coterie_node_host coterie_node_control coterie_model_events coterie_model_kv coterie_model_ranges coterie_model_streams
       coterie_placement coterie_storage coterie_node_quota coterie_node_settings
       coterie_runtime coterie_proto_coterie)
