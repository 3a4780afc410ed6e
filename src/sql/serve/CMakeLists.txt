coterie_library(coterie_sql_serve
  SOURCES activity_calls.cc analyze.cc commands.cc commit.cc copy.cc create_table_as.cc cursor_rows.cc cursors.cc databases.cc explain.cc
          database_revokes.cc hooks.cc lease_calls.cc lock_table.cc nested_statements.cc notifier.cc online_index.cc portal.cc prepared.cc replication_commands.cc
          role_members.cc role_statements.cc roles.cc routine_commands.cc savepoints.cc server.cc session_status.cc setting_statements.cc
          shortcuts.cc snapshots.cc sql_session.cc statement.cc statement_tracker.cc table_fences.cc temporary.cc transact.cc
          database_keyspaces.cc database_options.cc lock_calls.cc locked_plans.cc schema_change.cc object_copy.cc
  DEPS coterie_model_files coterie_sql_activity coterie_sql_define coterie_sql_effects coterie_sql_explain coterie_sql_external coterie_sql_replication coterie_security)
# No code refers to hooks.cc, so the linker would otherwise leave it out.
target_link_libraries(coterie_sql_serve INTERFACE -Wl,-u,CoterieInstallSqlHooks)
