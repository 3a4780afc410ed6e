coterie_library(coterie_consensus_paxos SOURCES acceptor.cc invariants.cc learner.cc proposer.cc text.cc DEPS coterie_base)

coterie_test(paxos_random_test
  SOURCES random_test.cc simulated_register.cc
  DEPS coterie_consensus_paxos)

coterie_test(paxos_mutants_test
  SOURCES mutants_test.cc simulated_register.cc
  DEPS coterie_consensus_paxos)
coterie_test(paxos_scenario_test
  SOURCES scenario_test.cc scenario.cc
  DEPS coterie_consensus_paxos)
