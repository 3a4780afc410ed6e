coterie_library(coterie_door_consul
  SOURCES agent.cc catalog.cc consul_door.cc events.cc filter.cc keys.cc queries.cc render.cc request.cc sessions.cc
  DEPS coterie_door_common coterie_json coterie_node_mesh re2 simdjson::simdjson)
