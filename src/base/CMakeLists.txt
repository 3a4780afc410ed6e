find_package(simdjson REQUIRED)
find_library(SODIUM sodium REQUIRED)
# Linked statically, as the name of Abseil's shared libraries changes with each of its releases.
# Each archive comes before those that it needs in some release.
set(absl_archives)
foreach(name raw_hash_set hash city low_level_hash strings strings_internal int128 throw_delegate raw_logging_internal log_severity)
  find_library(ABSL_${name}_LIBRARY NAMES libabsl_${name}.a REQUIRED)
  list(APPEND absl_archives ${ABSL_${name}_LIBRARY})
endforeach()
# Debian 13's Abseil has moved this out of `strings`.
find_library(ABSL_string_view_LIBRARY NAMES libabsl_string_view.a)
if(ABSL_string_view_LIBRARY)
  list(APPEND absl_archives ${ABSL_string_view_LIBRARY})
endif()
coterie_library(coterie_base
  SOURCES assert.cc base64.cc buffer.cc buffer_allocator.cc buffer_chain.cc conditions.cc expected.cc status.cc random.cc coding.cc json_quote.cc masked_json.cc metrics.cc
          text.cc utf8.cc
  DEPS fmt::fmt isal ${SODIUM} ${absl_archives})
target_link_libraries(coterie_base PRIVATE simdjson::simdjson)
coterie_test(base_test SOURCES base_test.cc buffer_test.cc encodings_test.cc expected_test.cc finger_map_test.cc knob_test.cc metrics_test.cc testing/test_selection_test.cc DEPS coterie_base)
