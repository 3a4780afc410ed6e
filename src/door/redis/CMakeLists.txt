coterie_library(coterie_door_redis
  SOURCES acl_command.cc acl_rules.cc channel_access.cc client_commands.cc cluster_subscribers.cc command_command.cc command_records.cc
          conditional_commands.cc config_command.cc connection.cc connection_commands.cc connection_output.cc connection_user.cc
          connection_input.cc connection_pipeline.cc coterie_commands.cc
          help_command.cc in_transaction.cc info_command.cc lanes.cc migration.cc permissions.cc publish.cc rdb_export.cc redis_door.cc sentinel.cc
          flush_all.cc new_databases.cc publish_sequence.cc server_commands.cc
          session_commands.cc tool_commands.cc
          cluster_commands.cc cluster_topology.cc slot_masters.cc
          tracking.cc wait_command.cc waiting_commands.cc
  DEPS coterie_door_common coterie_door_redis_wire coterie_door_redis_convergent coterie_node_redis coterie_keyspace coterie_session coterie_access
       coterie_node coterie_node_access coterie_node_views coterie_security)


coterie_test_program(door_redis_single_node SOURCES testing/single_node.cc
  DEPS coterie_door_redis coterie_storage coterie_runtime_real)
coterie_test(door_redis_cells_peer_test SOURCES cells_peer_test.cc DEPS coterie_base PROGRAMS door_redis_single_node)
coterie_test(door_redis_test SOURCES any_words_test.cc cell_sampling_test.cc cells_test.cc cluster_test.cc connection_test.cc
          door_test.cc memory_test.cc permissions_test.cc pipeline_test.cc session_test.cc tools_test.cc tracking_test.cc
  DEPS coterie_door_redis coterie_storage coterie_net)
coterie_fuzz(door_redis_acl_fuzz SOURCES acl_fuzz.cc DEPS coterie_door_redis)
