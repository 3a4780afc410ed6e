coterie_library(coterie_node_events SOURCES event_keyspaces.cc shared_polls.cc shredding.cc
  DEPS coterie_model_events coterie_security coterie_node_control coterie_node_host coterie_node_route coterie_keyspace coterie_placement coterie_runtime
       coterie_proto_coterie fmt::fmt)
# Whole nodes, which stand above this room.
coterie_test(node_events_test SOURCES events_sim_test.cc LONG "Seeds/EventsSim.*/2:Seeds/EventsSim.*/3"
  DEPS coterie_node_events coterie_node coterie_runtime_sim)
