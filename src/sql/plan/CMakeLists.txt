coterie_library(coterie_sql_plan
  SOURCES access.cc append.cc bound_spans.cc by_key.cc expression.cc expression_text.cc implication.cc index_match.cc index_order.cc
          inverted_match.cc join_graph.cc join_order.cc join_steps.cc key_intervals.cc layout.cc nearest.cc normal_form.cc ordering_paths.cc
          pattern_bounds.cc plan_reads.cc plan_variants.cc planner.cc point_read.cc pruning.cc restrictions.cc row_paths.cc scan_choice.cc scan_costs.cc
          scan_steps.cc scan_text.cc search.cc source_paths.cc startup_cost.cc step_text.cc system_keys.cc tid_scan.cc tree_paths.cc
          window_paths.cc write_paths.cc
  DEPS coterie_sql_rewrite)
