coterie_library(coterie_door_dns SOURCES dns_door.cc message.cc responder.cc DEPS coterie_door_common coterie_node_mesh ldns OpenSSL::SSL)
coterie_fuzz(door_dns_fuzz SOURCES responder_fuzz.cc DEPS coterie_door_dns)
