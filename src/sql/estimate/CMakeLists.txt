coterie_library(coterie_sql_estimate
  SOURCES assumptions.cc constant_evaluator.cc estimator.cc probe.cc selectivity.cc
  DEPS coterie_sql_logical coterie_sql_state)
