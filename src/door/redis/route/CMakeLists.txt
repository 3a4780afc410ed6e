coterie_library(coterie_door_redis_route
  SOURCES forward.cc
  DEPS coterie_model_redis_words coterie_node_route fmt::fmt)
