coterie_library(coterie_node_host
  SOURCES bulk_connection.cc descriptors.cc disk_watch.cc founding.cc gossip.cc identity.cc join.cc journal.cc lane_view.cc lost_memory.cc memory.cc
          route_suspicion.cc transport.cc transport_accept.cc transport_bulk.cc
  DEPS coterie_node_control coterie_membership coterie_net coterie_placement coterie_security coterie_storage coterie_runtime coterie_proto_coterie)
