coterie_library(coterie_replication_multi_leader SOURCES lease.cc wire.cc DEPS coterie_clock coterie_base)
coterie_test(replication_multi_leader_test
  SOURCES lease_test.cc causes_test.cc testing/simulated_site.cc
  DEPS coterie_replication_multi_leader fmt::fmt)

coterie_test(replication_multi_leader_mutants_test
  SOURCES mutants_test.cc testing/simulated_site.cc
  DEPS coterie_replication_multi_leader fmt::fmt)
