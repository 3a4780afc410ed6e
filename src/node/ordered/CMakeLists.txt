coterie_library(coterie_node_ordered
  SOURCES apply_prefetch.cc appointed.cc forward.cc log_archive.cc log_archive_files.cc log_replay.cc log_retention.cc membership.cc proposals.cc
          raft_codec.cc raft_compaction.cc raft_group.cc raft_reconfiguration.cc raft_recovery.cc raft_replica.cc raft_status.cc read_index.cc read_scheduler.cc recovery.cc
          replica_export.cc snapshot_order.cc snapshot_transfer.cc
  DEPS coterie_consensus_raft coterie_node_host coterie_node_control coterie_storage coterie_runtime coterie_proto_coterie)
