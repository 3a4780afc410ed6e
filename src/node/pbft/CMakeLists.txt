coterie_library(coterie_node_pbft
  SOURCES founding.cc gateway.cc misbehaviour.cc pbft_keyspaces.cc replica.cc shelf.cc state_copy.cc succession.cc
  DEPS coterie_node_host coterie_node_route coterie_model_proven coterie_placement coterie_keyspace)
coterie_test(node_pbft_test
  SOURCES pbft_sim_test.cc
  DEPS coterie_node_pbft coterie_node_paxos coterie_node_leaderless coterie_runtime_sim)
