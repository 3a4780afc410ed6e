// The views of activity and statistics, in the form of system_tables.inc.
COT_SYSTEM_TABLE(pg_locks, 12073, 11,
  "locktype:25 database:26 relation:26 page:23 tuple:21 virtualxid:25 transactionid:28 "
  "classid:26 objid:26 objsubid:21 virtualtransaction:25 pid:23 mode:25 granted:16 fastpath:16 "
  "waitstart:1184")
COT_SYSTEM_TABLE(pg_prepared_statements, 12095, 11,
  "name:25 statement:25 prepare_time:1184 parameter_types:2211 from_sql:16 generic_plans:20 "
  "custom_plans:20")
COT_SYSTEM_TABLE(pg_replication_slots, 12257, 11,
  "slot_name:19 plugin:19 slot_type:25 datoid:26 database:19 temporary:16 active:16 "
  "active_pid:23 xmin:28 catalog_xmin:28 restart_lsn:3220 confirmed_flush_lsn:3220 "
  "wal_status:25 safe_wal_size:20 two_phase:16")
COT_SYSTEM_TABLE(pg_stat_all_indexes, 12183, 11,
  "relid:26 indexrelid:26 schemaname:19 relname:19 indexrelname:19 idx_scan:20 idx_tup_read:20 "
  "idx_tup_fetch:20")
COT_SYSTEM_TABLE(pg_stat_all_tables, 12142, 11,
  "relid:26 schemaname:19 relname:19 seq_scan:20 seq_tup_read:20 idx_scan:20 idx_tup_fetch:20 "
  "n_tup_ins:20 n_tup_upd:20 n_tup_del:20 n_tup_hot_upd:20 n_live_tup:20 n_dead_tup:20 "
  "n_mod_since_analyze:20 n_ins_since_vacuum:20 last_vacuum:1184 last_autovacuum:1184 "
  "last_analyze:1184 last_autoanalyze:1184 vacuum_count:20 autovacuum_count:20 analyze_count:20 "
  "autoanalyze_count:20")
COT_SYSTEM_TABLE(pg_stat_archiver, 12285, 11,
  "archived_count:20 last_archived_wal:25 last_archived_time:1184 failed_count:20 "
  "last_failed_wal:25 last_failed_time:1184 stats_reset:1184")
COT_SYSTEM_TABLE(pg_stat_bgwriter, 12289, 11,
  "checkpoints_timed:20 checkpoints_req:20 checkpoint_write_time:701 checkpoint_sync_time:701 "
  "buffers_checkpoint:20 buffers_clean:20 maxwritten_clean:20 buffers_backend:20 "
  "buffers_backend_fsync:20 buffers_alloc:20 stats_reset:1184")
COT_SYSTEM_TABLE(pg_stat_database, 12266, 11,
  "datid:26 datname:19 numbackends:23 xact_commit:20 xact_rollback:20 blks_read:20 blks_hit:20 "
  "tup_returned:20 tup_fetched:20 tup_inserted:20 tup_updated:20 tup_deleted:20 conflicts:20 "
  "temp_files:20 temp_bytes:20 deadlocks:20 checksum_failures:20 checksum_last_failure:1184 "
  "blk_read_time:701 blk_write_time:701 session_time:701 active_time:701 "
  "idle_in_transaction_time:701 sessions:20 sessions_abandoned:20 sessions_fatal:20 "
  "sessions_killed:20 stats_reset:1184")
COT_SYSTEM_TABLE(pg_stat_database_conflicts, 12271, 11,
  "datid:26 datname:19 confl_tablespace:20 confl_lock:20 confl_snapshot:20 confl_bufferpin:20 "
  "confl_deadlock:20")
COT_SYSTEM_TABLE(pg_stat_gssapi, 12253, 11,
  "pid:23 gss_authenticated:16 principal:25 encrypted:16")
COT_SYSTEM_TABLE(pg_stat_progress_analyze, 12297, 11,
  "pid:23 datid:26 datname:19 relid:26 phase:25 sample_blks_total:20 sample_blks_scanned:20 "
  "ext_stats_total:20 ext_stats_computed:20 child_tables_total:20 child_tables_done:20 "
  "current_child_table_relid:26")
COT_SYSTEM_TABLE(pg_stat_progress_basebackup, 12317, 11,
  "pid:23 phase:25 backup_total:20 backup_streamed:20 tablespaces_total:20 "
  "tablespaces_streamed:20")
COT_SYSTEM_TABLE(pg_stat_progress_cluster, 12307, 11,
  "pid:23 datid:26 datname:19 relid:26 command:25 phase:25 cluster_index_relid:26 "
  "heap_tuples_scanned:20 heap_tuples_written:20 heap_blks_total:20 heap_blks_scanned:20 "
  "index_rebuild_count:20")
COT_SYSTEM_TABLE(pg_stat_progress_copy, 12322, 11,
  "pid:23 datid:26 datname:19 relid:26 command:25 type:25 bytes_processed:20 bytes_total:20 "
  "tuples_processed:20 tuples_excluded:20")
COT_SYSTEM_TABLE(pg_stat_progress_create_index, 12312, 11,
  "pid:23 datid:26 datname:19 relid:26 index_relid:26 command:25 phase:25 lockers_total:20 "
  "lockers_done:20 current_locker_pid:20 blocks_total:20 blocks_done:20 tuples_total:20 "
  "tuples_done:20 partitions_total:20 partitions_done:20")
COT_SYSTEM_TABLE(pg_stat_progress_vacuum, 12302, 11,
  "pid:23 datid:26 datname:19 relid:26 phase:25 heap_blks_total:20 heap_blks_scanned:20 "
  "heap_blks_vacuumed:20 index_vacuum_count:20 max_dead_tuples:20 num_dead_tuples:20")
COT_SYSTEM_TABLE(pg_stat_replication, 12227, 11,
  "pid:23 usesysid:26 usename:19 application_name:25 client_addr:869 client_hostname:25 "
  "client_port:23 backend_start:1184 backend_xmin:28 state:25 sent_lsn:3220 write_lsn:3220 "
  "flush_lsn:3220 replay_lsn:3220 write_lag:1186 flush_lag:1186 replay_lag:1186 "
  "sync_priority:23 sync_state:25 reply_time:1184")
COT_SYSTEM_TABLE(pg_stat_replication_slots, 12262, 11,
  "slot_name:25 spill_txns:20 spill_count:20 spill_bytes:20 stream_txns:20 stream_count:20 "
  "stream_bytes:20 total_txns:20 total_bytes:20 stats_reset:1184")
COT_SYSTEM_TABLE(pg_stat_ssl, 12249, 11,
  "pid:23 ssl:16 version:25 cipher:25 bits:23 client_dn:25 client_serial:1700 issuer_dn:25")
COT_SYSTEM_TABLE(pg_stat_subscription, 12244, 11,
  "subid:26 subname:19 pid:23 relid:26 received_lsn:3220 last_msg_send_time:1184 "
  "last_msg_receipt_time:1184 latest_end_lsn:3220 latest_end_time:1184")
COT_SYSTEM_TABLE(pg_stat_subscription_stats, 12336, 11,
  "subid:26 subname:19 apply_error_count:20 sync_error_count:20 stats_reset:1184")
COT_SYSTEM_TABLE(pg_stat_sys_indexes, 12188, 11,
  "relid:26 indexrelid:26 schemaname:19 relname:19 indexrelname:19 idx_scan:20 idx_tup_read:20 "
  "idx_tup_fetch:20")
COT_SYSTEM_TABLE(pg_stat_sys_tables, 12152, 11,
  "relid:26 schemaname:19 relname:19 seq_scan:20 seq_tup_read:20 idx_scan:20 idx_tup_fetch:20 "
  "n_tup_ins:20 n_tup_upd:20 n_tup_del:20 n_tup_hot_upd:20 n_live_tup:20 n_dead_tup:20 "
  "n_mod_since_analyze:20 n_ins_since_vacuum:20 last_vacuum:1184 last_autovacuum:1184 "
  "last_analyze:1184 last_autoanalyze:1184 vacuum_count:20 autovacuum_count:20 analyze_count:20 "
  "autoanalyze_count:20")
COT_SYSTEM_TABLE(pg_stat_user_functions, 12275, 11,
  "funcid:26 schemaname:19 funcname:19 calls:20 total_time:701 self_time:701")
COT_SYSTEM_TABLE(pg_stat_user_indexes, 12192, 11,
  "relid:26 indexrelid:26 schemaname:19 relname:19 indexrelname:19 idx_scan:20 idx_tup_read:20 "
  "idx_tup_fetch:20")
COT_SYSTEM_TABLE(pg_stat_user_tables, 12161, 11,
  "relid:26 schemaname:19 relname:19 seq_scan:20 seq_tup_read:20 idx_scan:20 idx_tup_fetch:20 "
  "n_tup_ins:20 n_tup_upd:20 n_tup_del:20 n_tup_hot_upd:20 n_live_tup:20 n_dead_tup:20 "
  "n_mod_since_analyze:20 n_ins_since_vacuum:20 last_vacuum:1184 last_autovacuum:1184 "
  "last_analyze:1184 last_autoanalyze:1184 vacuum_count:20 autovacuum_count:20 analyze_count:20 "
  "autoanalyze_count:20")
COT_SYSTEM_TABLE(pg_stat_wal_receiver, 12236, 11,
  "pid:23 status:25 receive_start_lsn:3220 receive_start_tli:23 written_lsn:3220 "
  "flushed_lsn:3220 received_tli:23 last_msg_send_time:1184 last_msg_receipt_time:1184 "
  "latest_end_lsn:3220 latest_end_time:1184 slot_name:25 sender_host:25 sender_port:23 "
  "conninfo:25")
COT_SYSTEM_TABLE(pg_stat_xact_user_functions, 12280, 11,
  "funcid:26 schemaname:19 funcname:19 calls:20 total_time:701 self_time:701")
COT_SYSTEM_TABLE(pg_statio_all_indexes, 12196, 11,
  "relid:26 indexrelid:26 schemaname:19 relname:19 indexrelname:19 idx_blks_read:20 "
  "idx_blks_hit:20")
COT_SYSTEM_TABLE(pg_statio_all_sequences, 12209, 11,
  "relid:26 schemaname:19 relname:19 blks_read:20 blks_hit:20")
COT_SYSTEM_TABLE(pg_statio_sys_indexes, 12201, 11,
  "relid:26 indexrelid:26 schemaname:19 relname:19 indexrelname:19 idx_blks_read:20 "
  "idx_blks_hit:20")
COT_SYSTEM_TABLE(pg_statio_sys_sequences, 12214, 11,
  "relid:26 schemaname:19 relname:19 blks_read:20 blks_hit:20")
COT_SYSTEM_TABLE(pg_statio_sys_tables, 12175, 11,
  "relid:26 schemaname:19 relname:19 heap_blks_read:20 heap_blks_hit:20 idx_blks_read:20 "
  "idx_blks_hit:20 toast_blks_read:20 toast_blks_hit:20 tidx_blks_read:20 tidx_blks_hit:20")
COT_SYSTEM_TABLE(pg_statio_user_indexes, 12205, 11,
  "relid:26 indexrelid:26 schemaname:19 relname:19 indexrelname:19 idx_blks_read:20 "
  "idx_blks_hit:20")
COT_SYSTEM_TABLE(pg_statio_user_sequences, 12218, 11,
  "relid:26 schemaname:19 relname:19 blks_read:20 blks_hit:20")
COT_SYSTEM_TABLE(pg_statio_user_tables, 12179, 11,
  "relid:26 schemaname:19 relname:19 heap_blks_read:20 heap_blks_hit:20 idx_blks_read:20 "
  "idx_blks_hit:20 toast_blks_read:20 toast_blks_hit:20 tidx_blks_read:20 tidx_blks_hit:20")
