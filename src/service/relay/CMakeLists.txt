coterie_library(coterie_service_relay
  SOURCES ack_expiry.cc delivery.cc effect_buffer.cc layout.cc outgoing.cc relay.cc relay_client.cc relays.cc sealing.cc step.cc
  DEPS coterie_node_route coterie_node_control coterie_model_events coterie_model_streams coterie_keyspace coterie_clock coterie_resilience
       coterie_proto_coterie fmt::fmt xxhash)
