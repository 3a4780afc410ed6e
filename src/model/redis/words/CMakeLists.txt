coterie_library(coterie_model_redis_words
  SOURCES command_keys.cc command_slot.cc command_table.cc key_specs.cc
  DEPS coterie_model_redis_reply coterie_keyspace coterie_placement fmt::fmt)
