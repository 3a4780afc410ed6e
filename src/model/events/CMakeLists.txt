find_package(OpenSSL REQUIRED)
find_package(simdjson REQUIRED)
coterie_library(coterie_model_events
  SOURCES appending.cc applier.cc chain.cc contents.cc filter.cc finder.cc ids.cc import.cc layout.cc listing.cc prepare.cc reading.cc runs.cc sealing.cc store.cc streams.cc subscriptions.cc
  DEPS coterie_json coterie_model_streams coterie_storage coterie_proto_coterie fmt::fmt re2 simdjson::simdjson OpenSSL::Crypto)
coterie_test(model_events_test SOURCES filter_test.cc property_test.cc runs_test.cc testing/random_shard.cc
  DEPS coterie_model_events coterie_model_kv)

coterie_test(model_events_mutants_test SOURCES mutants_test.cc testing/random_shard.cc
  DEPS coterie_model_events coterie_model_kv)
