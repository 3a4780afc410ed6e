#include "import/postgres/table_rows.h"

#include <fmt/format.h>
#include <xxhash.h>

#include "client/process.h"

namespace coterie::cli::postgres {
namespace {

std::string CopyOutOf(const SourceTable& table) {
  return fmt::format("COPY (SELECT {} FROM ONLY {}) TO STDOUT", table.ColumnList(), table.name);
}

/// It does not depend on the order of the rows.
struct TableChecksum {
  std::uint64_t rows = 0;
  std::uint64_t low = 0;
  std::uint64_t high = 0;
  bool operator==(const TableChecksum&) const = default;
};

PgResult<std::vector<TableChecksum>> ChecksumsOf(PgConnection& server,
                                                 const std::vector<SourceTable>& tables) {
  std::vector<TableChecksum> all;
  COT_TRY(server.Execute("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET search_path = ''"));
  for (const SourceTable& table : tables) {
    TableChecksum& sum = all.emplace_back();
    COT_TRY(server.BeginCopy(CopyOutOf(table)));
    for (;; ++sum.rows) {
      COT_ASSIGN(const std::optional<std::string_view> row, server.GetData());
      if (!row) break;
      const XXH128_hash_t hash = XXH3_128bits(row->data(), row->size());
      sum.low += hash.low64;
      sum.high += hash.high64;
    }
  }
  COT_TRY(server.Execute("COMMIT"));
  return all;
}

}  // namespace

PgResult<std::uint64_t> CopyRows(PgConnection& source, PgConnection& target,
                                 const SourceTable& table,
                                 const std::function<void(std::uint64_t)>& progress) {
  constexpr std::size_t kSentBytes = 256U << 10;
  COT_TRY(source.BeginCopy(CopyOutOf(table)));
  COT_TRY(
      target.BeginCopy(fmt::format("COPY {} {} FROM STDIN", table.name,
                                   table.columns.empty() ? "" : "(" + table.ColumnList() + ")")));
  std::string unsent;
  for (std::uint64_t rows = 0;; ++rows) {
    COT_ASSIGN(const std::optional<std::string_view> row, source.GetData());
    unsent += row.value_or("");
    if (row && unsent.size() < kSentBytes) continue;
    COT_TRY(target.PutData(unsent));
    unsent.clear();
    if (row) {
      progress(rows);
      continue;
    }
    COT_TRY(target.EndData());
    return rows;
  }
}

PgResult<std::vector<std::string>> CompareTables(PgConnection& source, PgConnection& target,
                                                 const std::vector<SourceTable>& tables) {
  PgResult<std::vector<TableChecksum>> theirs;
  PgResult<std::vector<TableChecksum>> ours;
  RunInParallel([&] { theirs = ChecksumsOf(source, tables); },
                [&] { ours = ChecksumsOf(target, tables); });
  COT_TRY(theirs);
  COT_TRY(ours);
  std::vector<std::string> out;
  for (std::size_t i = 0; i < tables.size(); ++i) {
    const TableChecksum& a = (*theirs)[i];
    const TableChecksum& b = (*ours)[i];
    if (a == b) continue;
    out.push_back(fmt::format(
        "{}: {}", tables[i].name,
        a.rows == b.rows ? fmt::format("both have {} rows, but their values differ", a.rows)
                         : fmt::format("{} rows at the source, {} here", a.rows, b.rows)));
  }
  return out;
}

PgResult<std::uint64_t> CopySequences(PgConnection& source, PgConnection& target) {
  COT_ASSIGN(
      const auto names,
      source.Query("SELECT oid::regclass FROM pg_class c WHERE relkind = 'S' AND "
                   "relpersistence <> 't' AND NOT EXISTS (SELECT FROM pg_depend WHERE classid "
                   "= 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')"));
  for (const std::vector<std::string>& name : names) {
    COT_ASSIGN(const auto state, source.Query("SELECT last_value, is_called FROM " + name[0]));
    COT_TRY(target.Execute(fmt::format("SELECT setval({}, {}, {})", QuoteText(name[0]), state[0][0],
                                       state[0][1] == "t")));
  }
  return names.size();
}

PgStatus RefreshMaterializedViews(PgConnection& source, PgConnection& target) {
  // A view reads more relations, directly or not, than any view that it reads.
  COT_ASSIGN(const auto views, source.Query(R"(
      WITH RECURSIVE direct AS (
        SELECT ev_class AS reader, refobjid AS read
        FROM pg_rewrite r JOIN pg_depend d ON objid = r.oid
        WHERE classid = 'pg_rewrite'::regclass AND refclassid = 'pg_class'::regclass
          AND refobjid <> ev_class),
      reads AS (SELECT * FROM direct
                UNION SELECT r.reader, d.read FROM reads r JOIN direct d ON d.reader = r.read)
      SELECT oid::regclass FROM pg_class c WHERE relkind = 'm' AND relispopulated
      ORDER BY (SELECT count(*) FROM reads WHERE reader = c.oid), oid)"));
  for (const std::vector<std::string>& view : views)
    COT_TRY(target.Execute("REFRESH MATERIALIZED VIEW " + view[0]));
  return {};
}

}  // namespace coterie::cli::postgres
