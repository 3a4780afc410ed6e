coterie_library(coterie_sql_rewrite
  SOURCES decorrelate.cc equal_columns.cc factor_or.cc fold_constants.cc inline_with.cc merge_subqueries.cc min_max.cc prune_columns.cc
          push_filters.cc push_limits.cc reduce_outer_joins.cc rewriter.cc rules.cc unnest_subqueries.cc verify.cc
  DEPS coterie_sql_estimate)
