coterie_library(coterie_door_cql SOURCES connection.cc cql_door.cc framing.cc messages.cc
  DEPS coterie_cql coterie_door_common coterie_node lz4 snappy z)
coterie_fuzz(door_cql_frame_fuzz SOURCES frame_fuzz.cc DEPS coterie_door_cql)
