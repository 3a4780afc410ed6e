coterie_library(coterie_sql
  SOURCES guard.cc
          parse/columns.cc parse/fields.cc parse/library.cc parse/parser.cc
          catalog/acl.cc catalog/bindings.cc catalog/building.cc catalog/built_in_types.cc catalog/catalog.cc catalog/catalog_keys.cc catalog/collations.cc
          catalog/definitions.cc catalog/dependencies.cc catalog/extension_members.cc catalog/function_definitions.cc catalog/index_classes.cc
          catalog/inferred_bindings.cc catalog/inheritance.cc catalog/inverted_layout.cc catalog/large_row.cc catalog/layout.cc catalog/listed_functions.cc
          catalog/names.cc catalog/object_descriptions.cc catalog/object_names.cc catalog/objects.cc catalog/partition_hash.cc catalog/partition_map.cc
          catalog/partition_text.cc catalog/privileges.cc catalog/routines.cc catalog/row_types.cc catalog/search_objects.cc catalog/secured.cc catalog/set_functions.cc
          catalog/shown_text.cc catalog/system_keys.cc catalog/system_tables.cc catalog/tablespaces.cc catalog/type_nesting.cc catalog/view_options.cc
          logical/column_set.cc logical/equivalence.cc logical/expressions.cc logical/node.cc logical/properties.cc
          stats/analyze.cc stats/assumptions.cc stats/constant_evaluator.cc stats/distribution.cc stats/estimator.cc stats/key_statistics.cc stats/probe.cc
          stats/record.cc stats/refresh_policy.cc stats/refresher.cc stats/row_sample.cc stats/selectivity.cc stats/statistics_cache.cc stats/summary.cc
          stats/transaction_statistics.cc
          rewrite/decorrelate.cc rewrite/equal_columns.cc rewrite/factor_or.cc rewrite/fold_constants.cc rewrite/inline_with.cc rewrite/merge_subqueries.cc
          rewrite/min_max.cc rewrite/prune_columns.cc rewrite/push_filters.cc rewrite/push_limits.cc rewrite/reduce_outer_joins.cc rewrite/rewriter.cc rewrite/rules.cc
          rewrite/unnest_subqueries.cc
          plan/access.cc plan/append.cc plan/by_key.cc plan/expression.cc plan/implication.cc plan/index_match.cc plan/index_order.cc plan/indexed_call.cc
          plan/inverted_match.cc plan/join_graph.cc plan/join_order.cc plan/join_steps.cc plan/layout.cc plan/normal_form.cc plan/options.cc plan/ordering_paths.cc
          plan/pattern_bounds.cc plan/plan_variants.cc plan/planner.cc plan/point_read.cc plan/pruning.cc plan/restrictions.cc plan/row_paths.cc plan/scan_choice.cc
          plan/scan_costs.cc plan/scan_steps.cc plan/scan_text.cc plan/search.cc plan/source_paths.cc plan/startup_cost.cc plan/tree_paths.cc plan/write_paths.cc
          explain/columns.cc explain/describe.cc explain/explanation.cc explain/expression_text.cc explain/identity.cc explain/steps.cc
          bind/aggregates.cc bind/argument_variables.cc bind/assignments.cc bind/body_effects.cc bind/calls.cc bind/coerce.cc bind/collated_calls.cc
          bind/collation_binder.cc bind/collations.cc bind/columns.cc bind/conflict.cc bind/current_of.cc bind/derivation.cc bind/domains.cc bind/expressions.cc
          bind/extension_calls.cc bind/from.cc bind/function_rows.cc bind/functions.cc bind/groups.cc bind/insert.cc bind/json_records.cc bind/locking.cc bind/merge.cc
          bind/names.cc bind/operators.cc bind/order.cc bind/ordered_sets.cc bind/overloads.cc bind/routine_binder.cc bind/routine_inliner.cc bind/row_values.cc
          bind/rules.cc bind/search_cycle.cc bind/security.cc bind/select.cc bind/session_calls.cc bind/set_operations.cc bind/subqueries.cc bind/subscripts.cc
          bind/system_columns.cc bind/table_tree.cc bind/trigger_binder.cc bind/variables.cc bind/windows.cc bind/with.cc bind/write.cc bind/write_target.cc
          state/actor.cc state/advisory_locks.cc state/catalog_lease.cc state/catalog_reader.cc state/channels.cc state/database.cc state/fiber.cc state/key_grants.cc
          state/nested.cc state/node_memory.cc state/object_rights.cc state/offloader.cc state/prepared.cc state/rights.cc state/routine_settings.cc
          state/search_settings.cc state/sequences.cc state/session_state.cc state/settings.cc state/snapshot.cc state/stored_settings.cc state/sweeper.cc
          state/tablespaces.cc state/unused_tablespaces.cc state/work.cc state/work_catalog.cc state/work_ingest.cc state/work_large.cc state/work_short.cc state/work_storages.cc
          system/catalog_functions.cc system/describe_object.cc system/information_functions.cc system/privilege_functions.cc system/system_acls.cc
          system/system_built_ins.cc system/system_collations.cc system/system_dependencies.cc system/system_descriptions.cc system/system_extensions.cc
          system/system_functions.cc system/system_indexes.cc system/system_partitions.cc system/system_policies.cc system/system_ranges.cc system/system_relations.cc
          system/system_roles.cc system/system_scan.cc system/system_settings.cc system/system_statistics.cc system/system_tables.cc system/system_text_search.cc
          system/system_time_zones.cc system/system_triggers.cc system/system_types.cc system/view_definitions.cc
          run/after_events.cc run/append.cc run/conditional_keys.cc run/costly_calls.cc run/current_row.cc run/deferrable_unique.cc run/deferred_keys.cc
          run/entry_encoding.cc run/entry_sorter.cc run/evaluate.cc run/exclusion.cc run/exclusion_layout.cc run/execution.cc run/extensions.cc run/foreign_keys.cc
          run/found_row.cc run/function_scan.cc run/group.cc run/group_input.cc run/group_states.cc run/hash_join.cc run/hash_probe.cc run/inner.cc run/inserter.cc
          run/inverted_scan.cc run/inverted_writer.cc run/join_key.cc run/join_table.cc run/key_intervals.cc run/key_spans.cc run/large_rows.cc run/locking.cc
          run/lookup_join.cc run/loop_join.cc run/memoize.cc run/merge.cc run/modify.cc run/point_read.cc run/posting_merge.cc run/posting_reader.cc run/postponed_keys.cc
          run/profile.cc run/pushed_expression.cc run/pushed_scan.cc run/range_delete.cc run/removed_entries.cc run/routine.cc run/routing.cc run/row_changer.cc
          run/row_changes.cc run/row_fetcher.cc run/row_identity.cc run/row_store.cc run/rows.cc run/running_aggregate.cc run/runtime_filter.cc run/scan.cc
          run/session_function_table.cc run/session_functions.cc run/set_constraints.cc run/set_operation.cc run/shared.cc run/shared_functions.cc run/sort.cc
          run/sort_prefix.cc run/sorted_group.cc run/sorter.cc run/span_reader.cc run/spill_file.cc run/sql_function.cc run/statement_budget.cc run/storage_loader.cc
          run/stream_scan.cc run/subquery_cache.cc run/table_loader.cc run/table_pager.cc run/table_stream.cc run/table_writer.cc run/text_search.cc
          run/transition_table.cc run/triggers.cc run/tsvector_trigger.cc run/type_checks.cc run/uniqueness.cc run/user_aggregate_state.cc run/value_set.cc run/window.cc
          plpgsql/assignment.cc plpgsql/binding.cc plpgsql/compiler.cc plpgsql/conditions.cc plpgsql/control.cc plpgsql/declarations.cc plpgsql/interpreter.cc
          plpgsql/messages.cc plpgsql/plpgsql.cc plpgsql/program.cc plpgsql/queries.cc plpgsql/session_cache.cc plpgsql/shortcuts.cc plpgsql/statements.cc
          plpgsql/tokens.cc
          define/access_changes.cc define/aggregates.cc define/alter.cc define/alter_columns.cc define/alter_constraints.cc define/alter_index.cc define/alter_storage.cc
          define/alter_types.cc define/authorization.cc define/backfill.cc define/binding.cc define/clauses.cc define/collations.cc define/columns.cc define/comments.cc
          define/composite_types.cc define/constraints.cc define/create.cc define/create_table.cc define/create_trigger.cc define/definer.cc define/definition_guard.cc
          define/dependencies.cc define/domains.cc define/drop.cc define/exclusion.cc define/extensions.cc define/filling.cc define/functions.cc define/grant_clause.cc
          define/grants.cc define/index_collations.cc define/index_options.cc define/index_parts.cc define/indexes.cc define/inheritance.cc define/inline_views.cc
          define/materialized_views.cc define/objects.cc define/operators.cc define/ownership.cc define/partition_keys.cc define/partitioned_indexes.cc
          define/partitions.cc define/policies.cc define/range_types.cc define/reindex.cc define/rename.cc define/routine_clauses.cc define/routine_lookup.cc
          define/routine_statements.cc define/security.cc define/sequences.cc define/span_lock.cc define/statements.cc define/table_drafts.cc define/table_statements.cc
          define/table_placement.cc define/text_search.cc define/triggers.cc define/truncate_triggers.cc define/type_changes.cc define/types.cc define/view_options.cc
          follow/row_feed.cc
          serve/activity_calls.cc serve/analyze.cc serve/commands.cc serve/commit.cc serve/copy.cc serve/create_table_as.cc serve/cursor_rows.cc serve/cursors.cc
          serve/databases.cc serve/explain.cc serve/grant_checks.cc serve/lease_calls.cc serve/lock_table.cc serve/nested_statements.cc serve/notifier.cc
          serve/online_index.cc serve/portal.cc serve/prepared.cc serve/role_members.cc serve/role_statements.cc serve/roles.cc serve/routine_commands.cc
          serve/savepoints.cc serve/server.cc serve/session_status.cc serve/setting_statements.cc serve/shortcuts.cc serve/sql_session.cc serve/statement.cc
          serve/table_locks.cc serve/temporary.cc serve/transact.cc
          views/choosing.cc views/define.cc views/folding.cc views/inline_views.cc views/joining.cc views/live.cc views/outbox.cc views/query.cc views/select.cc
          views/source.cc views/worker.cc views/workers.cc
          activity/combine.cc activity/counters.cc activity/lock_views.cc activity/monitor.cc activity/progress.cc activity/server_information.cc
          activity/session_activity.cc activity/session_report.cc activity/session_views.cc activity/signals.cc activity/sizes.cc activity/statement_table.cc
          activity/statement_tracker.cc activity/statement_views.cc activity/survey.cc activity/transaction_functions.cc activity/transaction_ids.cc
          activity/usage_views.cc
  DEPS coterie_sql_fold coterie_access coterie_node_access coterie_node_feeds coterie_node_route coterie_node_views coterie_model_streams coterie_runtime coterie_runtime_fiber coterie_proto_coterie fmt::fmt pg_query re2 OpenSSL::Crypto)
coterie_library(coterie_sql_testing SOURCES testing/bed.cc testing/memory_ranges.cc DEPS coterie_sql coterie_runtime_sim)
coterie_test(sql_test
  SOURCES catalog_lease_test.cc collations_test.cc common_features_test.cc definitions_test.cc exclusion_test.cc extensions_test.cc folding_test.cc inverted_index_test.cc
          large_catalog_test.cc large_work_test.cc locking_test.cc mutants_test.cc new_builtins_test.cc node_memory_test.cc operators_test.cc partitions_test.cc
          request_test.cc routines_test.cc script_test.cc security_test.cc sharing_test.cc snapshots_test.cc sort_and_join_test.cc sql_test.cc text_search_test.cc
          user_types_test.cc write_path_test.cc activity/activity_test.cc catalog/persistent_map_test.cc plpgsql/plpgsql_test.cc rewrite/rules_test.cc
          stats/statistics_test.cc views/inline_views_test.cc views/live_test.cc views/views_test.cc
  DEPS coterie_sql coterie_sql_testing)
add_test(NAME sql_scripts_peer_test COMMAND ${CMAKE_SOURCE_DIR}/test/sql/peer)
set_tests_properties(sql_scripts_peer_test PROPERTIES TIMEOUT 600)
