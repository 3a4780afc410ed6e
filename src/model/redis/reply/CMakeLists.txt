coterie_library(coterie_model_redis_reply
  SOURCES reply.cc text.cc
  DEPS coterie_base fmt::fmt)
