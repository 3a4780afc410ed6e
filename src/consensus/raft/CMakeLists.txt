coterie_library(coterie_consensus_raft
  SOURCES
    appointment.cc candidate.cc cluster_invariants.cc configuration.cc follower.cc invariants.cc leader.cc
    leadership_transfer.cc log.cc membership_change.cc on_append_entries.cc
    on_append_entries_reply.cc on_install_snapshot.cc on_request_vote.cc output.cc progress.cc
    quiescence.cc quorum.cc raft.cc read_index.cc read_lease.cc recovery.cc relay.cc send_append_entries.cc
  DEPS coterie_base)

coterie_test(raft_random_test
  SOURCES random_test.cc simulated_group.cc simulated_faults.cc
  DEPS coterie_consensus_raft)

coterie_test(raft_mutants_test
  SOURCES mutants_test.cc scenario.cc scenario_appointed.cc scenario_text.cc simulated_group.cc simulated_faults.cc
  DEPS coterie_consensus_raft)

coterie_test(raft_quorum_test SOURCES quorum_test.cc DEPS coterie_consensus_raft)
coterie_test(raft_scenario_test
  SOURCES scenario_test.cc scenario.cc scenario_appointed.cc scenario_text.cc
  DEPS coterie_consensus_raft)
coterie_test(raft_log_test SOURCES flow_control_test.cc log_test.cc DEPS coterie_consensus_raft)
