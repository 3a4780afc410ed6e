coterie_library(coterie_model_redis_keys SOURCES key_record.cc pack.cc DEPS coterie_base)
