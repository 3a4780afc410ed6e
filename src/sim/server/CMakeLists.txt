coterie_test(server_sim_test
  SOURCES access_sim_test.cc backup_logs_sim_test.cc backup_schedules_sim_test.cc backup_sim_test.cc commit_sim_test.cc lane_clients_sim_test.cc lanes_sim_test.cc large_cluster_sim_test.cc primary_sim_test.cc quota_sim_test.cc saga_sim_test.cc server_sim_test.cc
          sparse_sim_test.cc tables_sim_test.cc tls_sim_test.cc views_sim_test.cc watched_sim_test.cc
  DEPS coterie_server coterie_runtime_sim LONG "TablesSplitsSim.KeepTheOrder*:TablesSplitsSim.KeepLogged*")
coterie_test(server_lane_clients_mutants_test SOURCES lane_clients_mutants_test.cc
  DEPS coterie_server coterie_runtime_sim)
coterie_test(server_backup_mutants_test SOURCES backup_mutants_test.cc
  DEPS coterie_server coterie_runtime_sim)
coterie_test(server_reactors_mutants_test SOURCES reactors_mutants_test.cc reactors_sim_test.cc
  DEPS coterie_server coterie_runtime_sim)
coterie_test(server_cell_splits_test SOURCES cell_splits_mutants_test.cc cell_splits_sim_test.cc
  DEPS coterie_server coterie_sim coterie_runtime_sim LONG "CellSplitsMutants.*:CellSplitsSim.*WithMoreSeeds")
coterie_test(server_tables_mutants_test SOURCES tables_mutants_test.cc
  DEPS coterie_server coterie_runtime_sim)
coterie_test(server_files_mutants_test SOURCES files_mutants_test.cc files_sim_test.cc
  DEPS coterie_server coterie_runtime_sim)
coterie_test(server_regions_test SOURCES ../../node/control/apply_placement_test.cc regions_sim_test.cc LONG "Regions.*WithMoreSeeds"
  DEPS coterie_server coterie_runtime_sim)
coterie_test(server_topology_test SOURCES topology_sim_test.cc tree_threshold_sim_test.cc
  DEPS coterie_server coterie_runtime_sim LONG "TopologySimLong.*:TreeThresholdLong.*")
coterie_test(server_growth_test SOURCES map_tree_sim_test.cc move_rate_sim_test.cc
  DEPS coterie_server coterie_runtime_sim)
coterie_test(server_operator_test SOURCES operator_sim_test.cc
  DEPS coterie_server coterie_runtime_sim)
coterie_test(server_mesh_mutants_test SOURCES ../../mesh/rules_test.cc ../../mesh/xds/delta_test.cc ../../mesh/xds/subscriber_test.cc mesh_mutants_test.cc mesh_sim_test.cc
  DEPS coterie_server coterie_runtime_sim)
coterie_test(server_placed_objects_test SOURCES chunk_index_sim_test.cc placed_tables_sim_test.cc
  DEPS coterie_server coterie_runtime_sim)
coterie_test(server_parallel_scan_test SOURCES parallel_scan_sim_test.cc
  DEPS coterie_server coterie_runtime_sim)
coterie_test(server_table_locks_test SOURCES table_locks_sim_test.cc
  DEPS coterie_server coterie_runtime_sim)
coterie_test(server_spread_test SOURCES spread_sim_test.cc
  DEPS coterie_server coterie_door_kafka_asking coterie_runtime_sim)
coterie_test(server_traces_test SOURCES ../../runtime/tracer_test.cc traces_sim_test.cc
  DEPS coterie_server coterie_runtime_sim)
coterie_test(server_relay_test SOURCES relay_sim_test.cc
  DEPS coterie_server coterie_runtime_sim)
