coterie_library(coterie_model_redis_types
  SOURCES collections.cc existence.cc gather.cc geohash.cc hyperloglog.cc key_view.cc sample_index.cc scan_cursors.cc set_algebra.cc sorted_algebra.cc
          sorted_range.cc sorted_ranges.cc sorted_sets.cc sparse_hyperloglog.cc strings.cc value_condition.cc member_merge.cc
  DEPS coterie_model_redis_words coterie_runtime fmt::fmt xxhash)
