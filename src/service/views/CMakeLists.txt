coterie_library(coterie_node_views SOURCES building.cc live_views.cc rows.cc topic_position.cc views.cc
  DEPS coterie_node_route coterie_node_control coterie_node_feeds coterie_service_relay coterie_session coterie_keyspace coterie_clock coterie_proto_coterie fmt::fmt)
