#include "backup/sql_repair.h"

#include <fmt/format.h>

#include <cstdio>
#include <string_view>
#include <vector>

#include "base/knob.h"

namespace coterie::cli {
namespace {

constexpr char kRepairMark[] = "needs_sql_repair";
/// Above the 30 s that a node gives a statement over HTTP.
constexpr Duration kRepairTimeout = 60s;
/// A response has at most 1000 rows.
constexpr Knob kCatalogPageRows("sql_repair_page_rows", 500);

// Each row has a name, its table, the statements that drop and create it, and the one that restores
// its comment. An index's row ends with its definition as a plain index. The indexes and foreign
// keys of partitions are dropped and created with those of their partitioned table.
constexpr std::string_view kIndexQuery = R"(
  SELECT i.indexrelid::regclass::text, i.indrelid::regclass::text,
    coalesce('ALTER TABLE ' || i.indrelid::regclass::text || ' DROP CONSTRAINT ' ||
      quote_ident(c.conname), 'DROP INDEX ' || i.indexrelid::regclass::text),
    coalesce('ALTER TABLE ' || i.indrelid::regclass::text || ' ADD CONSTRAINT ' ||
      quote_ident(c.conname) || ' ' || pg_get_constraintdef(c.oid), d.definition),
    'COMMENT ON INDEX ' || i.indexrelid::regclass::text || ' IS ' ||
      quote_literal(obj_description(i.indexrelid, 'pg_class')),
    d.definition
  FROM pg_index i JOIN pg_class r ON r.oid = i.indexrelid
    LEFT JOIN pg_constraint c ON c.conindid = i.indexrelid AND c.contype IN ('u', 'p')
    CROSS JOIN LATERAL (SELECT CASE WHEN r.relkind = 'I' AND i.indisvalid
      THEN regexp_replace(pg_get_indexdef(i.indexrelid), ' ON ONLY ', ' ON ')
      ELSE pg_get_indexdef(i.indexrelid) END AS definition) d
  WHERE NOT (i.indisprimary AND i.indimmediate) AND NOT r.relispartition AND i.indexrelid >= 16384
  ORDER BY i.indexrelid)";
constexpr std::string_view kForeignKeyQuery = R"(
  SELECT conname::text, conrelid::regclass::text,
    'ALTER TABLE ' || conrelid::regclass::text || ' DROP CONSTRAINT ' || quote_ident(conname),
    'ALTER TABLE ' || conrelid::regclass::text || ' ADD CONSTRAINT ' || quote_ident(conname) ||
      ' ' || pg_get_constraintdef(oid),
    'COMMENT ON CONSTRAINT ' || quote_ident(conname) || ' ON ' || conrelid::regclass::text ||
      ' IS ' || quote_literal(obj_description(oid, 'pg_constraint'))
  FROM pg_constraint WHERE contype = 'f' AND convalidated AND conparentid = 0 ORDER BY oid)";

class SqlRepair {
 public:
  SqlRepair(const ClusterChoice& cluster, const std::string& database)
      : cluster_(cluster), database_(database) {}

  bool Run() {
    const std::vector<Json> indexes = List(kIndexQuery);
    for (const Json& row : indexes) {
      constexpr std::string_view kUnique = "CREATE UNIQUE ";
      const std::string& plain = row[5].Text();
      Recreate(row, "unique constraint",
               plain.starts_with(kUnique) ? "CREATE " + plain.substr(kUnique.size()) : plain,
               "an ordinary index");
    }
    const std::vector<Json> keys = List(kForeignKeyQuery);
    for (const Json& row : keys)
      Recreate(row, "foreign key", row[3].Text() + " NOT VALID", "NOT VALID");
    fmt::print(stderr, "Checked {}: indexes: {}, foreign keys: {}, problems: {}.\n", database_,
               indexes.size(), keys.size(), problems_);
    return problems_ == 0;
  }

 private:
  Result<Json> Query(const std::string& text) const {
    return AskCluster(
        cluster_,
        {.method = "POST", .path = fmt::format("/keyspaces/{}/sql", database_), .body = text},
        kRepairTimeout);
  }

  void Report(const std::string& problem) {
    ++problems_;
    fmt::print(stderr, "{}: {}\n", database_, problem);
  }

  std::vector<Json> List(std::string_view query) {
    std::vector<Json> rows;
    for (;;) {
      const Result<Json> page =
          Query(fmt::format("{} LIMIT {} OFFSET {}", query, kCatalogPageRows.value(), rows.size()));
      if (!page) {
        Report("NOT CHECKED: the catalog cannot be read: " + page.error().message);
        return rows;
      }
      const std::vector<Json>& found = (*page)["results"][0]["rows"].items();
      if (found.empty()) return rows;
      rows.insert(rows.end(), found.begin(), found.end());
    }
  }

  /// Replaces the object in one transaction, and by `weaker` if the rows violate it.
  void Recreate(const Json& row, std::string_view kind, const std::string& weaker,
                std::string_view weaker_text) {
    const auto replacement = [&row](const std::string& create) {
      return fmt::format("BEGIN ISOLATION LEVEL SERIALIZABLE; {}; {}; {}COMMIT", row[2].Text(),
                         create, row[4].IsNull() ? "" : row[4].Text() + "; ");
    };
    Result<Json> done = Query(replacement(row[3].Text()));
    if (done) return;
    const std::string why = done.error().message;
    const bool violated = why.starts_with("23505:") || why.starts_with("23503:");
    if (violated) done = Query(replacement(weaker));
    if (done) {
      Report(fmt::format(
          "VIOLATED: {} {} of table {}. It is now {}. Correct the rows, drop it, and run: {}", kind,
          row[0].Text(), row[1].Text(), weaker_text, row[3].Text()));
    } else {
      Report(fmt::format("NOT CHECKED: {} of table {} ({}). Run in psql: {}", row[0].Text(),
                         row[1].Text(), why, replacement(row[3].Text())));
    }
  }

  const ClusterChoice& cluster_;
  const std::string& database_;
  int problems_ = 0;
};

}  // namespace

void MarkForSqlRepair(BackedUpKeyspace& saved) { saved.declared.Set(kRepairMark, true); }

bool NeedsSqlRepair(const BackedUpKeyspace& saved) {
  return saved.declared[std::string_view(kRepairMark)].Bool();
}

bool RepairSalvagedSql(const ClusterChoice& cluster, const BackedUpKeyspace& from,
                       const std::string& name) {
  return !NeedsSqlRepair(from) || SqlRepair(cluster, name).Run();
}

}  // namespace coterie::cli
