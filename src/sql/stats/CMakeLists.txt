coterie_library(coterie_sql_stats
  SOURCES distribution.cc key_statistics.cc record.cc refresh_policy.cc row_sample.cc summary.cc
  DEPS coterie_sql_catalog)
