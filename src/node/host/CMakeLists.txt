coterie_library(coterie_node_host
  SOURCES bulk_connection.cc call_codec.cc call_trace.cc descriptors.cc disk_watch.cc founding.cc gossip.cc handshake.cc identity.cc join.cc journal.cc lane_view.cc lost_memory.cc memory.cc
          peer_endpoint.cc peer_keys.cc reactor_count.cc reactor_transport.cc reply_parts.cc route_suspicion.cc shard_locator.cc shard_table.cc transport.cc transport_accept.cc transport_bulk.cc
          transport_reactors.cc transport_sparse.cc
  DEPS coterie_node_control coterie_membership coterie_net coterie_placement coterie_security coterie_storage coterie_runtime coterie_proto_coterie)
