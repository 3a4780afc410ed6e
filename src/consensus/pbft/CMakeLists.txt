coterie_library(coterie_consensus_pbft
  SOURCES changing_views.cc codec.cc group.cc invariants.cc judge.cc memory.cc ordering.cc pbft.cc repair.cc text.cc
  DEPS coterie_base)

# For `coterie sim --twins` as well.
coterie_library(coterie_consensus_pbft_simulated
  SOURCES simulated_group.cc simulated_lies.cc
  DEPS coterie_consensus_pbft)
coterie_test(pbft_random_test
  SOURCES judge_test.cc random_test.cc timed_group.cc
  DEPS coterie_consensus_pbft_simulated)

coterie_test(pbft_mutants_test
  SOURCES mutants_test.cc scenario.cc timed_group.cc
  DEPS coterie_consensus_pbft_simulated)
coterie_test(pbft_scenario_test
  SOURCES scenario_test.cc scenario.cc
  DEPS coterie_consensus_pbft)
coterie_fuzz(pbft_codec_fuzz SOURCES codec_fuzz.cc DEPS coterie_consensus_pbft)
