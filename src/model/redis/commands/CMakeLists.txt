coterie_library(coterie_model_redis_commands
  SOURCES bit_fields.cc bits.cc blocking_arguments.cc common_subsequence.cc counted_range.cc counts.cc cursors.cc element_records.cc encodings.cc field_expiry.cc functions.cc geo.cc
          geo_search.cc hashes.cc hyperloglogs.cc key_conversion.cc key_records.cc keys.cc known.cc kv.cc kv_scans.cc layout.cc list.cc list_searches.cc lists.cc notifications.cc
          objects.cc pack_chunks.cc packed_elements.cc pick.cc places.cc pops.cc ranks.cc scan.cc scripting.cc serialized.cc sets.cc sliced_run.cc sorted_sets.cc
          sorting.cc stream.cc stream_claims.cc stream_group.cc stream_groups.cc stream_id.cc stream_info.cc stream_reads.cc
          stream_words.cc streams.cc string_chunks.cc strings.cc tools.cc kv_in_place.cc view.cc view_keys.cc view_ranges.cc
          access_table.cc cache_settings.cc cache_state.cc score_pages.cc large_results.cc settings.cc kv_packs.cc pack_splices.cc
          array.cc array_searches.cc arrays.cc expiring_strings.cc stream_deletes.cc stream_producers.cc value_matcher.cc
  DEPS coterie_model_redis_keys coterie_model_redis_rdb coterie_model_redis_types coterie_model_redis_scripts coterie_clock coterie_security coterie_model_kv coterie_runtime_fiber fmt::fmt re2 xxhash)
coterie_test(model_redis_commands_test SOURCES access_table_test.cc counted_range_test.cc kv_test.cc DEPS coterie_model_redis_commands coterie_storage)
