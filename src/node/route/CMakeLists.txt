coterie_library(coterie_node_route SOURCES conflicts.cc directory.cc kv_client.cc kv_reactor.cc log_reads.cc range_keyspace.cc reactor_registers.cc retry.cc shard_calls.cc shard_client.cc stream_append.cc
  version_relay.cc
  DEPS coterie_node_host coterie_model_cells coterie_model_kv coterie_session coterie_keyspace coterie_placement coterie_runtime
       coterie_storage coterie_proto_coterie fmt::fmt)
# Whole nodes, which stand above this module.
coterie_test(node_route_test SOURCES shard_client_test.cc DEPS coterie_node_route coterie_node coterie_runtime_sim)
