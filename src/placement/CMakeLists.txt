coterie_library(coterie_placement SOURCES cluster_map.cc data_centers.cc drain.cc hash_slot.cc occupancy.cc place.cc plan.cc range_steps.cc reactor_moves.cc sites.cc
  DEPS coterie_clock coterie_keyspace coterie_replication_primary fmt::fmt xxhash)
coterie_test(placement_test
  SOURCES cluster_map_test.cc data_centers_test.cc drain_test.cc hash_slot_test.cc place_test.cc plan_random_test.cc plan_test.cc range_steps_test.cc reactor_moves_test.cc sites_test.cc
  DEPS coterie_placement)
