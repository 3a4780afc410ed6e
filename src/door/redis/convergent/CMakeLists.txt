coterie_library(coterie_door_redis_convergent
  SOURCES call.cc cell_view.cc commands.cc hll.cc keys.cc keyspace.cc siblings.cc streams.cc whole_reads.cc
  DEPS coterie_door_redis_route coterie_model_redis_types coterie_model_redis_words coterie_model_cells fmt::fmt)
