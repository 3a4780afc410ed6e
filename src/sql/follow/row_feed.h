#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "node/kind/feeds.h"
#include "node/kind/ranges.h"
#include "runtime/world.h"
#include "sql/catalog/catalog.h"

namespace coterie::sql {

/// The changes of a database's keyspace as rows of its tables: with their columns, as the tables
/// were when a row changed. What is no row is left out; a keyspace that is no database passes as it
/// is.
///
/// A table whose rows are elsewhere from some moment on (TRUNCATE, an ALTER TABLE that writes them
/// anew, CREATE TABLE AS) is told as one change without key or values, "all of its rows are gone",
/// and then the rows that it has since.
class RowFeed final : public node::Feed {
 public:
  /// What a position says of those rows is behind this.
  static constexpr char kWithin = '.';

  /// `changes` are of the keyspace; `within`: what was behind kWithin. `world` and `ranges` outlive
  /// it.
  RowFeed(runtime::World& world, node::Ranges& ranges, std::string keyspace,
          std::unique_ptr<node::Feed> changes, std::string_view within);
  runtime::Task<Result<feed::Page>> Next(std::size_t bytes, Instant until) override;

  /// For an outbox, before the first Next: reports only the table "schema.name", with the rows of
  /// its partitions as its own. While it logs its inserts for `view`, the records replace its
  /// changes. An empty change stands for a page of others.
  void ReportInsertsOf(std::string table, std::string view) {
    outbox_ = std::move(table);
    view_ = std::move(view);
  }

  /// For a view, which knows its tables by name: a table that takes a name is also reported as
  /// "all rows are gone", because that name may have stood for other rows before.
  void ReportNewNames() { reports_new_names_ = true; }

  /// The sorted prefixes of the keys that the tables "schema.name" need now, the catalog's first.
  /// For an outbox they cover only changes, not a scan. Empty: the catalog has not been read yet.
  std::vector<std::string> PrefixesOf(const std::vector<std::string>& tables) const;

 private:
  /// Rows that came with their table.
  struct Filling {
    TablePtr table;
    std::string from;
    clock::HybridTime at;
    std::string position;  ///< once all are told
  };

  /// The tables as they were when `first` happened.
  runtime::Task<Status> LookUpTables(const feed::Change* first);
  /// Returns the catalog's version record at that time.
  runtime::Task<Result<std::optional<std::string>>> ReadEntries(std::uint64_t at, std::string begin,
                                                                std::string end);
  /// Whether a table with an entry below `end` had row-level security just before `at`. `version`
  /// is the catalog's version record at `at`.
  runtime::Task<Result<bool>> WasSecuredBefore(std::uint64_t at, std::string end,
                                               std::optional<std::string> version);
  runtime::Task<Status> FillSome(feed::Page* page);
  void Take(feed::Change change, feed::Page& page);
  void TakeEntry(const feed::Change& change, feed::Page& page);
  /// The names "schema.name" that tables get by `entry`. Call it before Enter.
  std::vector<std::string> NewNamesOf(const catalog::Entry& entry) const;
  void AddEmptied(std::string table, const feed::Change& change, feed::Page& page) const;
  void Enter(const catalog::Entry& entry);
  bool AddRow(const TablePtr& table, feed::Change change, feed::Page& page) const;
  /// The table whose row changes, which may be the InsertLogTable; null: it is not reported.
  TablePtr TableOf(const feed::Change& change) const;
  /// `existing`: the rows that it had when the feed began, as opposed to later ones.
  bool ReportsRowsOf(TablePtr table, bool existing) const;
  /// The table whose row changes, if a version of the row is stored in chunks; else null.
  TablePtr TableOfLarge(const feed::Change& change) const;
  /// AddRow for such a change. Reads the chunks as they were then.
  runtime::Task<Status> AddLargeRow(TablePtr table, feed::Change change, feed::Page* page);
  runtime::Task<Status> LoadChunks(std::string* stored, std::uint64_t at);
  std::string NameOf(const Table& table) const;
  bool IsOurs(const feed::Change& change);

  runtime::World& world_;
  node::Ranges& ranges_;
  const std::string keyspace_;
  const std::unique_ptr<node::Feed> changes_;
  const bool fills_;
  std::string outbox_;  // "": all tables are reported
  std::string view_;    // that publishes outbox_
  std::string within_;  // to go on with, once its table comes
  bool known_ = false;  // the tables are
  bool database_ = false;
  bool reports_new_names_ = false;
  std::map<Oid, TablePtr> tables_;
  std::map<std::uint32_t, TablePtr> by_storage_;
  std::set<Oid> secured_;  // the tables with row-level security
  // The time of the last transaction known to have met such a table. It outlasts secured_, because
  // a transaction's entries precede its rows.
  std::uint64_t secured_at_ = 0;
  std::map<Oid, std::string> schemas_;
  const std::shared_ptr<Catalog> types_ = std::make_shared<Catalog>();  // names composites' fields
  std::deque<feed::Change> left_;                                       // of a page that came last
  feed::Page last_;                                                     // without them
  std::string position_;  // behind the last that was taken
  std::optional<Filling> filling_;
};

}  // namespace coterie::sql
