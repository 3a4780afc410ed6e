# Each folder is a library; src/CMakeLists.txt has their order. The files of this folder are below all of them but types/.
coterie_library(coterie_sql_common SOURCES guard.cc DEPS coterie_sql_fold coterie_runtime coterie_proto_coterie fmt::fmt)

# All layers. Other modules link this, because the lower layers need the hooks that serve/ installs (hooks.h).
add_library(coterie_sql INTERFACE)
target_link_libraries(coterie_sql INTERFACE coterie_sql_follow coterie_sql_serve)

coterie_library(coterie_sql_testing SOURCES testing/bed.cc testing/memory_ranges.cc DEPS coterie_sql coterie_runtime_sim)
coterie_test(sql_test
  SOURCES catalog_lease_test.cc collations_test.cc common_features_test.cc definitions_test.cc exclusion_test.cc extensions_test.cc folding_test.cc inverted_index_test.cc
          large_catalog_test.cc large_work_test.cc locking_test.cc mutants_test.cc node_memory_test.cc operators_test.cc partitions_test.cc
          recheck_test.cc request_test.cc resolver_test.cc results_test.cc routines_test.cc script_test.cc security_test.cc sharing_test.cc since_test.cc snapshots_test.cc sort_and_join_test.cc sql_test.cc text_search_test.cc
          text_rules_test.cc user_types_test.cc write_path_test.cc activity/activity_test.cc catalog/persistent_map_test.cc plpgsql/plpgsql_test.cc rewrite/rules_test.cc
          effects/consumed_offsets_test.cc index_entries_test.cc row_version_test.cc table_locks_test.cc stats/statistics_test.cc upgrade/definitions_test.cc views/inline_views_test.cc views/live_test.cc views/views_test.cc
  DEPS coterie_sql coterie_sql_testing coterie_sql_upgrade)
add_test(NAME sql_scripts_peer_test COMMAND ${CMAKE_SOURCE_DIR}/test/sql/peer)
set_tests_properties(sql_scripts_peer_test PROPERTIES TIMEOUT 600)
