#include "sql/state/setting_table.h"

#include <algorithm>
#include <cctype>

namespace coterie::sql {

namespace {

using Kind = SettingInfo::Kind;

/// Older releases fail on a stored name that they do not know, unless it has an extension's prefix.
constexpr SettingInfo Since12(SettingInfo setting) {
  setting.stored_with = Feature::kSqlSettingNames;
  return setting;
}

/// Sorted by name. Most settings of PostgreSQL's planner and resources are accepted and shown, but
/// have no effect; state/planner_options.h has the others.
constexpr SettingInfo kSettings[] = {
    {"DateStyle", "ISO, MDY", Kind::kText, true},
    {"IntervalStyle", "postgres", Kind::kEnum, true,
     "postgres,postgres_verbose,sql_standard,iso_8601"},
    {"TimeZone", "UTC", Kind::kText, true},
    {"application_name", "", Kind::kText, true},
    {"array_nulls", "on", Kind::kBool},
    Since12({"autovacuum_naptime", "1min", Kind::kFixed}),
    Since12({"autovacuum_vacuum_scale_factor", "0.2", Kind::kFixed}),
    Since12({"autovacuum_vacuum_threshold", "50", Kind::kFixed}),
    {"backslash_quote", "safe_encoding", Kind::kEnum, false, "safe_encoding,on,off"},
    {"block_size", "8192", Kind::kFixed},
    {"bytea_output", "hex", Kind::kEnum, false, "hex,escape"},
    {"check_function_bodies", "on", Kind::kBool},
    {"client_encoding", "UTF8", Kind::kText, true},
    {"client_min_messages", "notice", Kind::kEnum, false,
     "debug5,debug4,debug3,debug2,debug1,debug,log,info,notice,warning,error"},
    {"compute_query_id", "auto", Kind::kFixed},
    {"constraint_exclusion", "partition", Kind::kEnum, false, "partition,on,off"},
    {"coterie.as_of", "", Kind::kText},
    Since12({"coterie.await_delivery", "off", Kind::kBool}),
    Since12({"coterie.backlog_limit", "1GB", Kind::kText}),
    {"coterie.disabled_rules", "", Kind::kText},
    {"coterie.max_staleness", "0", Kind::kMilliseconds},
    Since12({"coterie.slot_retention", "1d", Kind::kMilliseconds}),
    {"coterie.token", "", Kind::kText},
    Since12({"coterie.xmin_warning", "on", Kind::kBool}),
    {"cpu_index_tuple_cost", "0.005", Kind::kText},
    {"cpu_operator_cost", "0.0025", Kind::kText},
    {"cpu_tuple_cost", "0.01", Kind::kText},
    {"cursor_tuple_fraction", "0.1", Kind::kText},
    Since12({"data_directory_mode", "0700", Kind::kFixed}),
    {"deadlock_timeout", "1s", Kind::kMilliseconds},
    {"default_statistics_target", "100", Kind::kInteger},
    {"default_table_access_method", "heap", Kind::kText},
    {"default_tablespace", "", Kind::kText},
    {"default_text_search_config", "pg_catalog.english", Kind::kText},
    {"default_toast_compression", "pglz", Kind::kEnum, false, "pglz,lz4"},
    {"default_transaction_deferrable", "off", Kind::kBool},
    {"default_transaction_isolation", "read committed", Kind::kEnum, false,
     "serializable,repeatable read,read committed,read uncommitted"},
    {"default_transaction_read_only", "off", Kind::kBool},
    {"effective_cache_size", "4GB", Kind::kText},
    {"effective_io_concurrency", "1", Kind::kInteger},
    {"enable_async_append", "on", Kind::kBool},
    {"enable_bitmapscan", "on", Kind::kBool},
    {"enable_gathermerge", "on", Kind::kBool},
    {"enable_hashagg", "on", Kind::kBool},
    {"enable_hashjoin", "on", Kind::kBool},
    {"enable_incremental_sort", "on", Kind::kBool},
    {"enable_indexonlyscan", "on", Kind::kBool},
    {"enable_indexscan", "on", Kind::kBool},
    {"enable_material", "on", Kind::kBool},
    {"enable_memoize", "on", Kind::kBool},
    {"enable_mergejoin", "on", Kind::kBool},
    {"enable_nestloop", "on", Kind::kBool},
    {"enable_parallel_append", "on", Kind::kBool},
    {"enable_parallel_hash", "on", Kind::kBool},
    {"enable_partition_pruning", "on", Kind::kBool},
    {"enable_partitionwise_aggregate", "off", Kind::kBool},
    {"enable_partitionwise_join", "off", Kind::kBool},
    {"enable_seqscan", "on", Kind::kBool},
    {"enable_sort", "on", Kind::kBool},
    {"enable_tidscan", "on", Kind::kBool},
    {"escape_string_warning", "on", Kind::kBool},
    {"extra_float_digits", "1", Kind::kInteger},
    {"force_parallel_mode", "off", Kind::kEnum, false, "off,on,regress"},
    {"from_collapse_limit", "8", Kind::kInteger},
    {"geqo", "on", Kind::kBool},
    {"geqo_threshold", "12", Kind::kInteger},
    {"gin_fuzzy_search_limit", "0", Kind::kInteger},
    {"gin_pending_list_limit", "4MB", Kind::kText},
    {"hash_mem_multiplier", "2", Kind::kText},
    {"hnsw.ef_search", "40", Kind::kInteger},
    {"hnsw.iterative_scan", "off", Kind::kEnum, false, "off,relaxed_order,strict_order"},
    {"hnsw.max_scan_tuples", "20000", Kind::kInteger},
    {"hnsw.scan_mem_multiplier", "1", Kind::kText},
    {"idle_in_transaction_session_timeout", "0", Kind::kMilliseconds},
    {"idle_session_timeout", "0", Kind::kFixed},
    {"in_hot_standby", "off", Kind::kFixed, true},
    {"integer_datetimes", "on", Kind::kFixed, true},
    {"is_superuser", "on", Kind::kFixed, true},
    {"ivfflat.iterative_scan", "off", Kind::kEnum, false, "off,relaxed_order"},
    {"ivfflat.max_probes", "32768", Kind::kInteger},
    {"ivfflat.probes", "1", Kind::kInteger},
    {"jit", "off", Kind::kBool},
    {"jit_above_cost", "100000", Kind::kText},
    {"jit_inline_above_cost", "500000", Kind::kText},
    {"jit_optimize_above_cost", "500000", Kind::kText},
    {"join_collapse_limit", "8", Kind::kInteger},
    {"lc_collate", "C", Kind::kFixed},
    {"lc_ctype", "C.UTF-8", Kind::kFixed},
    {"lc_messages", "C", Kind::kText},
    {"lc_monetary", "C", Kind::kText},
    {"lc_numeric", "C", Kind::kText},
    {"lc_time", "C", Kind::kText},
    {"lock_timeout", "0", Kind::kMilliseconds},
    {"log_lock_waits", "off", Kind::kFixed},
    {"log_min_duration_statement", "-1", Kind::kFixed},
    {"log_statement", "none", Kind::kFixed},
    {"maintenance_work_mem", "64MB", Kind::kText},
    {"max_connections", "20000", Kind::kFixed},
    {"max_function_args", "100", Kind::kFixed},
    {"max_identifier_length", "63", Kind::kFixed},
    {"max_index_keys", "32", Kind::kFixed},
    {"max_parallel_maintenance_workers", "2", Kind::kInteger},
    {"max_parallel_workers", "8", Kind::kInteger},
    {"max_parallel_workers_per_gather", "2", Kind::kInteger},
    {"max_prepared_transactions", "100", Kind::kFixed},
    Since12({"max_replication_slots", "100", Kind::kFixed}),
    Since12({"max_wal_senders", "100", Kind::kFixed}),
    {"min_parallel_index_scan_size", "512kB", Kind::kText},
    {"min_parallel_table_scan_size", "8MB", Kind::kText},
    {"parallel_leader_participation", "on", Kind::kBool},
    {"parallel_setup_cost", "1000", Kind::kText},
    {"parallel_tuple_cost", "0.1", Kind::kText},
    {"password_encryption", "scram-sha-256", Kind::kFixed},
    {"pg_stat_statements.max", "5000", Kind::kFixed},
    {"pg_stat_statements.save", "off", Kind::kFixed},
    {"pg_stat_statements.track", "top", Kind::kEnum, false, "none,top,all"},
    {"pg_stat_statements.track_planning", "off", Kind::kBool},
    {"pg_stat_statements.track_utility", "on", Kind::kBool},
    {"pg_trgm.similarity_threshold", "0.3", Kind::kText},
    {"pg_trgm.strict_word_similarity_threshold", "0.5", Kind::kText},
    {"pg_trgm.word_similarity_threshold", "0.6", Kind::kText},
    {"plan_cache_mode", "auto", Kind::kEnum, false, "auto,force_generic_plan,force_custom_plan"},
    {"plpgsql.check_asserts", "on", Kind::kBool},
    {"plpgsql.extra_errors", "none", Kind::kText},
    {"plpgsql.extra_warnings", "none", Kind::kText},
    {"plpgsql.print_strict_params", "off", Kind::kBool},
    {"plpgsql.variable_conflict", "error", Kind::kEnum, false, "error,use_variable,use_column"},
    {"quote_all_identifiers", "off", Kind::kBool},
    {"random_page_cost", "4", Kind::kText},
    {"role", "none", Kind::kText},
    {"row_security", "on", Kind::kBool},
    {"search_path", "\"$user\", public", Kind::kText},
    {"seq_page_cost", "1", Kind::kText},
    {"server_encoding", "UTF8", Kind::kFixed, true},
    {"server_version", "15.1", Kind::kFixed, true},
    {"server_version_num", "150001", Kind::kFixed},
    {"session_authorization", "postgres", Kind::kText, true},
    {"session_replication_role", "origin", Kind::kEnum, false, "origin,replica,local"},
    {"shared_preload_libraries", "pg_stat_statements", Kind::kFixed},
    {"standard_conforming_strings", "on", Kind::kFixed, true},
    {"statement_timeout", "0", Kind::kMilliseconds},
    {"synchronize_seqscans", "on", Kind::kBool},
    {"synchronous_commit", "on", Kind::kEnum, false, "on,off,local,remote_write,remote_apply"},
    {"temp_buffers", "8MB", Kind::kText},
    {"timezone_abbreviations", "Default", Kind::kText},
    {"track_activities", "on", Kind::kFixed},
    {"track_activity_query_size", "1kB", Kind::kFixed},
    {"track_counts", "on", Kind::kFixed},
    {"track_functions", "none", Kind::kFixed},
    {"track_io_timing", "off", Kind::kFixed},
    {"transaction_deferrable", "off", Kind::kBool},
    {"transaction_isolation", "read committed", Kind::kEnum, false,
     "serializable,repeatable read,read committed,read uncommitted"},
    {"transaction_read_only", "off", Kind::kBool},
    Since12({"wal_level", "logical", Kind::kFixed}),
    Since12({"wal_sender_timeout", "1min", Kind::kMilliseconds}),
    {"work_mem", "256MB", Kind::kText},
    {"xmloption", "content", Kind::kEnum, false, "content,document"},
};

constexpr SettingInfo kUnlistedSettings[] = {Since12({"default_with_oids", "off", Kind::kBool}),
                                             Since12({"seed", "unavailable", Kind::kText})};

}  // namespace

std::span<const SettingInfo> AllSettings() { return kSettings; }

std::span<const SettingInfo> UnlistedSettings() { return kUnlistedSettings; }

const SettingInfo* FindSetting(std::string_view name) {
  const auto lower = [](char c) { return std::tolower(static_cast<unsigned char>(c)); };
  for (const std::span<const SettingInfo> settings : {UnlistedSettings(), AllSettings()}) {
    for (const SettingInfo& info : settings) {
      if (std::ranges::equal(info.name, name, {}, lower, lower)) return &info;
    }
  }
  return nullptr;
}

}  // namespace coterie::sql
