find_package(ZLIB REQUIRED)
coterie_library(coterie_model_streams
  SOURCES applier.cc batch.cc cleaner.cc command.cc compression.cc contents.cc deliveries.cc groups.cc import.cc in_order.cc layout.cc listing.cc opened.cc partitions.cc priorities.cc producers.cc queue_depth.cc queue_reading.cc queues.cc reading.cc records.cc setting_table.cc settings.cc
          store.cc tail.cc
  DEPS coterie_storage coterie_proto_coterie fmt::fmt ZLIB::ZLIB lz4 snappy xxhash zstd)
coterie_test(model_streams_test SOURCES cleaner_test.cc in_order_test.cc property_test.cc records_test.cc store_test.cc tail_test.cc testing/random_shard.cc
  DEPS coterie_model_streams coterie_model_kv)
coterie_fuzz(model_streams_fuzz SOURCES batch_fuzz.cc DEPS coterie_model_streams)
coterie_fuzz(model_streams_commands_fuzz SOURCES command_fuzz.cc DEPS coterie_model_streams)
coterie_fuzz(model_streams_compression_fuzz SOURCES compression_fuzz.cc DEPS coterie_model_streams)

coterie_test(model_streams_mutants_test SOURCES mutants_test.cc testing/random_shard.cc
  DEPS coterie_model_streams coterie_model_kv)
