coterie_library(coterie_sql_effects
  SOURCES acknowledge.cc checks.cc committing.cc consume.cc consumed_offsets.cc functions.cc publish.cc undelivered.cc
  DEPS coterie_sql_external coterie_model_events coterie_service_relay xxhash)
