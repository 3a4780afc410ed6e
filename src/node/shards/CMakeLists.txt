coterie_library(coterie_node_shards
  SOURCES balancer.cc event_consumers.cc event_group.cc event_in_order.cc kv_group.cc lease_service.cc log_health.cc lost_state.cc metrics.cc old_maps.cc
          quota_count.cc quota_watch.cc raft_groups.cc range_borders.cc range_bounds.cc range_changes.cc range_decider.cc range_group.cc
          range_intents.cc range_past.cc range_purge.cc range_shards.cc range_survey.cc reactor_balancer.cc reactor_groups.cc replica_move.cc
          control_groups.cc group_caches.cc group_changes.cc group_monitor.cc group_removal.cc parallel_scan.cc scan_pacer.cc stream_group.cc stream_in_order.cc stream_queues.cc
          load_outbox.cc load_reporter.cc load_table.cc load_uplink.cc range_plan.cc record_purge.cc replica_mover.cc group_scrubbing.cc replica_comparer.cc state_digest.cc
  DEPS coterie_node_ordered coterie_model_events coterie_model_kv coterie_model_ranges coterie_model_streams coterie_placement
       coterie_node_quota coterie_node_route coterie_node_settings coterie_json)
