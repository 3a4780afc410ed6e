coterie_library(coterie_node_leaderless
  SOURCES
    accounts.cc batch_parts.cc cells_service.cc changes.cc clocks.cc conflicts.cc joined_cells.cc lane_peers.cc lanes.cc links.cc
    metrics.cc open.cc partition_statistics.cc placement.cc read_before_write.cc reads.cc receive.cc
    recovery.cc removal.cc repair.cc
    replicas.cc salvage.cc scrub.cc sites.cc split_sizes.cc splits.cc table_service.cc upkeep.cc
  DEPS coterie_replication_leaderless coterie_replication_multi_leader coterie_model_cells coterie_model_tables coterie_placement coterie_node_host coterie_node_quota
       coterie_storage coterie_runtime)
coterie_test(node_leaderless_test
  SOURCES batch_parts_test.cc chaos_test.cc convergence_sim_test.cc idle_sim_test.cc lost_log_test.cc moves_sim_test.cc replicas_sim_test.cc salvage_sim_test.cc testing/chaos.cc
  DEPS coterie_node_leaderless coterie_runtime_sim)

coterie_test(node_leaderless_mutants_test
  SOURCES mutants_test.cc testing/chaos.cc
  DEPS coterie_node_leaderless coterie_runtime_sim)

add_executable(leaderless_bench EXCLUDE_FROM_ALL ${CMAKE_SOURCE_DIR}/bench/leaderless_bench.cc)
target_link_libraries(leaderless_bench PRIVATE coterie_node_leaderless coterie_storage_rocksdb coterie_runtime_real)
