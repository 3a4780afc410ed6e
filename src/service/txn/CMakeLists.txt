coterie_library(coterie_node_txn SOURCES bulk_writes.cc cleanup_batches.cc clock_quorums.cc coordinators.cc deleting.cc ingesting.cc large.cc moved.cc placing.cc read_ahead.cc session.cc session_memory.cc shards.cc single_read.cc snapshot_clock.cc snapshots.cc strict_order.cc transactions.cc two_steps.cc waiting.cc DEPS coterie_txn
                    coterie_node_route coterie_node_host coterie_node_control coterie_placement coterie_runtime
                        coterie_proto_coterie)
# Whole nodes, which stand above this room.
coterie_test(node_txn_test SOURCES ../../node/control/apply_ranges_test.cc ../../node/shards/load_reports_test.cc balance_sim_test.cc idle_shards_sim_test.cc ingest_sim_test.cc jobs_sim_test.cc locks_sim_test.cc promises_sim_test.cc shards_sim_test.cc short_transactions_sim_test.cc single_read_sim_test.cc
                     snapshots_sim_test.cc transactions_sim_test.cc two_steps_sim_test.cc
  DEPS coterie_node_txn coterie_node coterie_check coterie_runtime_sim)
