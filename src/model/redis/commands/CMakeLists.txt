coterie_library(coterie_model_redis_commands
  SOURCES bit_fields.cc bits.cc blocking_arguments.cc common_subsequence.cc counts.cc cursors.cc encodings.cc field_expiry.cc functions.cc geo.cc
          geo_search.cc hashes.cc hyperloglogs.cc keys.cc known.cc kv.cc layout.cc list.cc list_searches.cc lists.cc notifications.cc
          objects.cc pick.cc places.cc pops.cc ranks.cc scan.cc scripting.cc serialized.cc sets.cc sliced_run.cc sorted_sets.cc
          sorting.cc stream.cc stream_claims.cc stream_group.cc stream_groups.cc stream_id.cc stream_info.cc stream_reads.cc
          stream_words.cc streams.cc strings.cc tools.cc view.cc view_keys.cc view_ranges.cc
  DEPS coterie_model_redis_rdb coterie_model_redis_types coterie_model_redis_scripts coterie_clock coterie_model_kv coterie_runtime_fiber fmt::fmt)
coterie_test(model_redis_commands_test SOURCES kv_test.cc DEPS coterie_model_redis_commands coterie_storage)
