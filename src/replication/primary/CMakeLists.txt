coterie_library(coterie_replication_primary SOURCES ack_change.cc cascade.cc in_sync.cc leadership.cc leases.cc succession.cc DEPS coterie_keyspace)
coterie_test(replication_primary_test
  SOURCES cascade_test.cc leadership_test.cc random_test.cc testing/simulated_shard.cc
  DEPS coterie_replication_primary coterie_consensus_raft fmt::fmt)

coterie_test(replication_primary_mutants_test
  SOURCES mutants_test.cc testing/simulated_shard.cc
  DEPS coterie_replication_primary coterie_consensus_raft fmt::fmt)
