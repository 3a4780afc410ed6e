coterie_library(coterie_backup
  SOURCES archive.cc background_pause.cc cluster.cc create.cc files.cc frame.cc manifest.cc object_audit.cc past.cc place.cc restore.cc s3_place.cc s3_requests.cc source_version.cc
          restore_bucket.cc restore_claim.cc restore_cql_table.cc restore_placement.cc restore_redis.cc restore_sql_table.cc selective_restore.cc sql_table_plan.cc
          main_erasure.cc restore_numbers.cc restore_target.cc staged_keyspace.cc
          cql_records.cc destination.cc past_files.cc past_models.cc retention.cc state_rows.cc stream_archive.cc worker.cc
          s3_credentials.cc salvage.cc salvage_ranges.cc sql_repair.cc surviving_ranges.cc text.cc writer.cc
          cluster_plan.cc cluster_restore.cc restore_journal.cc
          block_index.cc block_patch.cc copy_in.cc copy_out.cc copy_sources.cc part_sink.cc range_patch.cc row_hashes.cc
          archive_holds.cc cluster_changes.cc grace_holds.cc
          archived_states.cc effect_rows.cc effects.cc effects_cut.cc
          event_keys.cc restore_access.cc user_history.cc
  DEPS coterie_client coterie_storage coterie_model_kv coterie_model_redis_keys coterie_proto_etcd xxhash zstd)
target_link_libraries(coterie_backup PRIVATE coterie_backup_schedule coterie_cql coterie_encryption coterie_model_events coterie_model_streams coterie_model_files coterie_model_tables coterie_node_control coterie_node_host coterie_placement coterie_service_relay coterie_sql)
