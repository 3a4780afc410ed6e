coterie_library(coterie_door_xds SOURCES discovery.cc traffic.cc xds_door.cc DEPS coterie_door_common coterie_node_mesh)
