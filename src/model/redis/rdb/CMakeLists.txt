coterie_library(coterie_model_redis_rdb
  SOURCES decode.cc encode.cc input.cc pieces.cc stream.cc
  DEPS coterie_base coterie_model_redis_reply lzf)
coterie_test(model_redis_rdb_test SOURCES value_test.cc DEPS coterie_model_redis_rdb)
coterie_fuzz(model_redis_rdb_fuzz SOURCES value_fuzz.cc DEPS coterie_model_redis_rdb)
