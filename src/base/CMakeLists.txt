coterie_library(coterie_base
  SOURCES assert.cc base64.cc buffer.cc buffer_allocator.cc buffer_chain.cc conditions.cc expected.cc status.cc random.cc coding.cc json_quote.cc masked_json.cc metrics.cc
  DEPS fmt::fmt isal)
coterie_test(base_test SOURCES base_test.cc buffer_test.cc encodings_test.cc expected_test.cc finger_map_test.cc knob_test.cc metrics_test.cc testing/test_selection_test.cc DEPS coterie_base)
