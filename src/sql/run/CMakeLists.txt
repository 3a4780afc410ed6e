coterie_library(coterie_sql_run
  SOURCES analyze.cc constant_execution.cc costly_calls.cc current_row.cc evaluate.cc execution.cc extensions.cc foreign_keys.cc
          function_scan.cc group.cc inner.cc inserter.cc key_spans.cc large_rows.cc lock_keys.cc locking.cc modify.cc open_plan.cc profile.cc routine.cc
          row_identity.cc row_locks.cc rows.cc scan.cc session_functions.cc session_records.cc set_operation.cc shared.cc shared_functions.cc sort.cc
          sort_prefix.cc sql_function.cc statement_budget.cc streamed_call.cc subquery_cache.cc table_stream.cc table_writer.cc text_search.cc uniqueness.cc
          window.cc aggregate/group_input.cc aggregate/group_states.cc aggregate/running_aggregate.cc aggregate/sorted_group.cc
          aggregate/user_aggregate_state.cc constraints/conditional_keys.cc constraints/deferrable_unique.cc constraints/deferred_keys.cc
          constraints/exclusion.cc constraints/exclusion_layout.cc constraints/foreign_key_parts.cc constraints/parent_checks.cc constraints/postponed_keys.cc constraints/set_constraints.cc
          constraints/type_checks.cc join/hash_join.cc join/hash_probe.cc join/join_key.cc join/join_table.cc join/lookup_join.cc
          join/loop_join.cc join/memoize.cc join/runtime_filter.cc scan/append.cc scan/found_row.cc scan/inverted_scan.cc scan/point_read.cc
          scan/posting_merge.cc scan/posting_reader.cc scan/pushed_expression.cc scan/pushed_scan.cc scan/row_fetcher.cc scan/span_reader.cc
          scan/statement_snapshot.cc scan/stream_scan.cc scan/table_pager.cc scan/transition_table.cc scan/vector_scan.cc scan/vector_search.cc spill/entry_sorter.cc spill/row_store.cc spill/sorter.cc
          spill/spill_file.cc spill/value_set.cc write/after_events.cc write/entry_encoding.cc write/inverted_writer.cc write/merge.cc
          write/plain_remover.cc write/range_delete.cc write/sorted_entries.cc write/routing.cc write/row_changer.cc write/row_changes.cc write/storage_loader.cc
          write/table_loader.cc write/triggers.cc write/tsvector_trigger.cc
          index/amcheck.cc index/row_entries.cc index/value_records.cc row_version.cc
          reached_tables.cc write/logged_changes.cc write/logged_inserts.cc scan/scan_prefetcher.cc
          copy/copy_characters.cc copy/copy_fields.cc copy/copy_lines.cc copy/copy_text_reader.cc copy/copy_text_writer.cc
  DEPS coterie_sql_bind OpenSSL::Crypto)
