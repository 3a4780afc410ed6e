coterie_library(coterie_sql_bind
  SOURCES aggregates.cc argument_variables.cc assignments.cc body_effects.cc calls.cc cluster_calls.cc coerce.cc collated_calls.cc collation_binder.cc
          columns.cc conflict.cc current_of.cc domains.cc expressions.cc extension_calls.cc from.cc function_rows.cc functions.cc groups.cc
          index_drift.cc insert.cc json_records.cc locking.cc merge.cc names.cc operators.cc order.cc ordered_sets.cc outdated.cc overloads.cc partitioning.cc recheck.cc
          routine_binder.cc routine_inliner.cc row_markers.cc row_values.cc rules.cc search_cycle.cc security.cc select.cc session_calls.cc
          set_operations.cc subqueries.cc text_rules.cc subscripts.cc system_columns.cc trace.cc trigger_binder.cc user_operators.cc variables.cc windows.cc with.cc write.cc
          write_order.cc write_target.cc version_order.cc
  DEPS coterie_sql_plan)
