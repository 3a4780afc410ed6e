// The members of pg_stat_statements. activity/statement_views.cc implements them.
#include "sql/types/extensions/stat_statements.h"

#include "sql/types/extensions/extension.h"

namespace coterie::sql {

const std::vector<Field>& StatStatementsColumns() {
  using namespace type_oid;
  static const std::vector<Field> columns = [] {
    std::vector<Field> all = {{"userid", kOid},
                              {"dbid", kOid},
                              {"toplevel", kBool},
                              {"queryid", kInt8},
                              {"query", kText}};
    for (const auto& [count, phase] : {std::pair("plans", "plan"), std::pair("calls", "exec")}) {
      all.push_back({count, kInt8});
      for (const char* const measure : {"total", "min", "max", "mean", "stddev"})
        all.push_back({fmt::format("{}_{}_time", measure, phase), kFloat8});
    }
    for (const std::string name : {"rows",
                                   "shared_blks_hit",
                                   "shared_blks_read",
                                   "shared_blks_dirtied",
                                   "shared_blks_written",
                                   "local_blks_hit",
                                   "local_blks_read",
                                   "local_blks_dirtied",
                                   "local_blks_written",
                                   "temp_blks_read",
                                   "temp_blks_written",
                                   "blk_read_time",
                                   "blk_write_time",
                                   "temp_blk_read_time",
                                   "temp_blk_write_time",
                                   "wal_records",
                                   "wal_fpi",
                                   "wal_bytes",
                                   "jit_functions",
                                   "jit_generation_time",
                                   "jit_inlining_count",
                                   "jit_inlining_time",
                                   "jit_optimization_count",
                                   "jit_optimization_time",
                                   "jit_emission_count",
                                   "jit_emission_time"}) {
      all.push_back({name, name.ends_with("_time") ? kFloat8
                           : name == "wal_bytes"   ? kNumeric
                                                   : kInt8});
    }
    return all;
  }();
  return columns;
}

const std::vector<Field>& StatStatementsInfoColumns() {
  static const std::vector<Field> columns = {{"dealloc", type_oid::kInt8},
                                             {"stats_reset", type_oid::kTimestamptz}};
  return columns;
}

ExtensionDefinition StatStatementsExtension() {
  using namespace type_oid;
  constexpr Oid kFirst = kStatStatementsOids;
  return {.name = "pg_stat_statements",
          .version = "1.10",
          .comment = "track planning and execution statistics of all SQL statements executed",
          .trusted = false,
          .functions = {{.oid = kFirst,
                         .name = "pg_stat_statements",
                         .arguments = {kBool},
                         .result = kRecord,
                         .volatility = 'v',
                         .set = true,
                         .names = {"showtext"},
                         .outputs = StatStatementsColumns()},
                        {.oid = kFirst + 1,
                         .name = "pg_stat_statements_info",
                         .arguments = {},
                         .result = kRecord,
                         .volatility = 'v',
                         .outputs = StatStatementsInfoColumns()},
                        {.oid = kFirst + 2,
                         .name = "pg_stat_statements_reset",
                         .arguments = {kOid, kOid, kInt8},
                         .result = kVoid,
                         .volatility = 'v',
                         .names = {"userid", "dbid", "queryid"},
                         .defaults = {"0", "0", "0"}}},
          .views = {{.oid = kFirst + 10,
                     .name = "pg_stat_statements",
                     .columns = StatStatementsColumns(),
                     .query = "SELECT * FROM pg_catalog.coterie_stat_statements(true)"},
                    {.oid = kFirst + 20,
                     .name = "pg_stat_statements_info",
                     .columns = StatStatementsInfoColumns(),
                     .query = "SELECT * FROM pg_catalog.coterie_stat_statements_info()"}}};
}

}  // namespace coterie::sql
