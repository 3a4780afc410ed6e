set(txn_sources block_flush.cc committing.cc confirming.cc departures.cc ingesting.cc lock_waits.cc locking.cc mutation_block.cc own_versions.cc page_locking.cc parts.cc reading.cc routes.cc sorted_block.cc span_deletion.cc spans.cc streaming.cc transaction.cc two_steps.cc unblocking.cc undoing.cc writes.cc)
coterie_library(coterie_txn SOURCES ${txn_sources} key_list.cc list_reading.cc DEPS coterie_base coterie_clock coterie_placement coterie_proto_coterie fmt::fmt)

# Transactions with participants outside of the cluster: one of three protocols each.
set(commit_deps coterie_txn_two_phase_commit coterie_txn_three_phase_commit coterie_txn_paxos_commit)
coterie_library(coterie_txn_commit SOURCES commit_protocol.cc DEPS ${commit_deps})
set(commit_stage atomic_commit/testing/simulated_commit.cc atomic_commit/testing/stage.cc)
coterie_test(commit_protocols_test
  SOURCES commit_random_test.cc commit_scenario_test.cc atomic_commit/testing/scenario.cc ${commit_stage}
  DEPS coterie_txn_commit fmt::fmt)

coterie_test(commit_mutants_test SOURCES commit_mutants_test.cc ${commit_stage} DEPS coterie_txn_commit fmt::fmt)
