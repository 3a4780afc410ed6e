find_package(simdjson REQUIRED)
coterie_library(coterie_door_admin
  SOURCES admin_door.cc backup.cc backup_schedules.cc buckets.cc cluster_json.cc declarations.cc encryption.cc events.cc faults.cc feeds.cc guard.cc health.cc json_text.cc key_operations.cc keyspaces.cc lost_records.cc mesh.cc mesh_keys.cc mesh_status.cc metrics.cc nodes.cc parse_promise.cc
          pending_effects.cc proven.cc proven_operations.cc queues.cc removals.cc routes.cc sagas.cc settings.cc shards.cc slow.cc status.cc streams.cc transactions.cc upgrade.cc users.cc table_grants.cc access_keys.cc logins.cc oidc_settings.cc views.cc
          browse_keys.cc browser.cc canonical_names.cc cluster.cc default_keyspace.cc jobs.cc other_nodes.cc placement_json.cc sql_query.cc
          cql_query.cc history.cc metric_history.cc objects.cc replace_keyspace.cc restore_progress.cc shard_tables.cc sizes.cc statements.cc verify_runs.cc
  DEPS coterie_door_common coterie_json coterie_clock coterie_keyspace coterie_placement coterie_node coterie_node_backup coterie_node_commit
       coterie_node_feeds coterie_node_mesh coterie_node_route coterie_node_saga coterie_node_views coterie_sql coterie_sql_follow coterie_model_events coterie_model_streams coterie_net fmt::fmt coterie_access coterie_node_access coterie_security
       coterie_console coterie_encryption coterie_cql coterie_health coterie_node_settings coterie_service_migration coterie_service_relay coterie_runtime_real)
target_link_libraries(coterie_door_admin PRIVATE simdjson::simdjson)
coterie_test(door_admin_test SOURCES admin_door_test.cc cluster_door_test.cc cluster_json_test.cc metric_history_test.cc
  DEPS coterie_door_admin coterie_runtime_sim simdjson::simdjson)
coterie_fuzz(door_admin_fuzz SOURCES promise_fuzz.cc DEPS coterie_door_admin)
