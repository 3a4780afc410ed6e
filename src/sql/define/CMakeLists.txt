coterie_library(coterie_sql_define
  SOURCES alter.cc binding.cc clauses.cc collations.cc columns.cc comments.cc composite_types.cc constraints.cc create.cc definer.cc
          dependencies.cc domains.cc drop.cc extensions.cc filling.cc functions.cc indexes.cc inline_views.cc materialized_views.cc
          objects.cc outdated_objects.cc range_types.cc rename.cc sequences.cc statements.cc text_search.cc stored_texts.cc type_changes.cc types.cc view_options.cc
          indexes/alter_index.cc indexes/backfill.cc indexes/exclusion.cc indexes/index_collations.cc indexes/index_options.cc
          indexes/index_parts.cc indexes/partitioned_indexes.cc indexes/reindex.cc routines/aggregates.cc routines/create_trigger.cc
          routines/operators.cc routines/routine_clauses.cc routines/routine_lookup.cc routines/routine_statements.cc routines/triggers.cc
          routines/truncate_triggers.cc security/access_changes.cc security/authorization.cc security/definition_guard.cc
          security/grant_clause.cc security/grants.cc security/ownership.cc security/policies.cc security/security.cc
          tables/alter_columns.cc tables/alter_constraints.cc tables/alter_storage.cc tables/alter_types.cc tables/create_table.cc
          tables/inheritance.cc tables/partition_keys.cc tables/partitions.cc tables/writer_locks.cc tables/table_drafts.cc
          tables/table_placement.cc tables/table_statements.cc tables/widening.cc definition_locks.cc extended_statistics.cc publications.cc
  DEPS coterie_sql_plpgsql coterie_sql_print coterie_sql_views)
