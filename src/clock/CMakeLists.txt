coterie_library(coterie_clock SOURCES dot.cc cluster_date.cc hybrid.cc hybrid_source.cc wall_interval.cc
  DEPS coterie_base)
coterie_test(clock_test SOURCES clock_test.cc cluster_date_test.cc DEPS coterie_clock)
