#include "sql/views/outbox_log.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "base/feature.h"
#include "base/prefix_end.h"
#include "sql/catalog/inheritance.h"
#include "sql/catalog/insert_log.h"
#include "sql/catalog/large_row.h"
#include "sql/catalog/layout.h"
#include "sql/state/catalog_reader.h"
#include "sql/state/log_trimming.h"
#include "sql/state/prepared.h"
#include "sql/state/work.h"
#include "sql/views/table_feed.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr Duration kInsertLogTimeout = 10s;
constexpr Duration kOutboxMarkRetry = 10s;
constexpr int kOutboxMarkAttempts = 10;

using MarkedRelations = std::vector<catalog::Relation>;
/// Returns the relations that it changes.
using MarkEdit = std::function<MarkedRelations(const Catalog&)>;

MarkedRelations AddOutboxMark(const Catalog& catalog, const view::Definition& outbox) {
  const Oid schema = catalog.SchemaOf(outbox.schema());
  const TablePtr table = schema == 0 ? nullptr : catalog.Find(schema, outbox.table());
  const std::string mark = OutboxMark(outbox.name(), outbox.from(0));
  if (table == nullptr || table->kind() != 'r' || table->is_system() ||
      std::ranges::count(table->stored.options(), mark) > 0) {
    return {};
  }
  MarkedRelations changed;
  // A transaction that has inserted without logging must not commit after the mark.
  for (const TablePtr& one : TableAndDescendants(catalog, table))
    changed.emplace_back(one->stored).set_type_revision(one->stored.type_revision() + 1);
  ClearOutboxMark(&changed.front(), outbox.name());
  changed.front().add_options(mark);
  return changed;
}

/// Adds the storages of the logs that those tables have written to `logs`.
MarkedRelations RemoveOutboxMark(const Catalog& catalog, const std::string& view,
                                 std::set<std::uint32_t>* logs) {
  MarkedRelations changed;
  for (const auto& [oid, table] : catalog.tables()) {
    if (!HasOutboxMark(table->stored, view)) continue;
    ClearOutboxMark(&changed.emplace_back(table->stored), view);
    for (const TablePtr& one : TableAndDescendants(catalog, table))
      logs->insert(InsertLogStorage(one->stored.storage()));
  }
  return changed;
}

Task<SqlStatus> TryEditMarks(Database* database, const MarkEdit* edit) {
  Work work(*database);
  COT_CO_ASSIGN(const auto version, co_await work.Get(VersionKey()));
  if (!version) co_return SqlStatus();
  COT_CO_ASSIGN(const CatalogPtr before,
                co_await ReadCatalog(&work, database->catalog(), *version));
  MarkedRelations changed = (*edit)(*before);
  if (changed.empty()) co_return SqlStatus();
  // PREPARE TRANSACTION locks the version too, so the list misses none.
  COT_CO_TRY(co_await work.LockCatalogVersion(txn::LockMode::kExclusive));
  Work reader(*database, txn::Isolation::kReadCommitted);
  COT_CO_ASSIGN(const auto prepared, co_await ListPrepared(&reader, nullptr));
  Catalog after = *before;
  after.NextVersion();
  for (catalog::Relation& relation : changed) {
    const TablePtr table = before->Find(relation.oid());
    if (relation.type_revision() != table->stored.type_revision())
      COT_CO_TRY(CheckNotPrepared(*table, prepared));
    COT_CO_TRY(work.Put(EntryKey(table->oid()), after.Put(std::move(relation))));
    after.NoteChange(table->oid());
  }
  COT_CO_TRY(WriteCatalogVersion(after, work));
  co_return co_await work.Commit();
}

/// It has no way to revoke leases on the catalog, so the commit waits until they expire.
Task<Status> EditMarks(node::ViewHost host, std::string keyspace, const MarkEdit* edit) {
  Database database(*host.world, *host.directory->ranges(), std::move(keyspace));
  for (int attempt = 1;; ++attempt) {
    const SqlStatus done = co_await TryEditMarks(&database, edit);
    if (done) co_return Ok();
    if (done.error().state != "40001" || attempt == kOutboxMarkAttempts) {
      co_return Fail(ErrorCode::kContended,
                     "Cannot change the outbox's table: " + done.error().message);
    }
  }
}

Task<Status> TrimInsertLogPrefix(node::ViewHost host, std::string database, std::string prefix) {
  txn::ScanPart part{.begin = prefix, .end = PrefixEnd(prefix)};
  while (!part.begin.empty()) {
    COT_CO_ASSIGN(part.begin,
                  co_await TrimLogPage(host.world, host.directory->ranges(), database, part));
  }
  co_return Ok();
}

/// Passes on a database's stored changes, without the log records of other views. Meanwhile it
/// keeps the outbox's table marked, and removes the records that are published.
class InsertLogKeeper final : public node::Feed {
 public:
  InsertLogKeeper(const node::ViewHost& host, view::Definition outbox,
                  std::unique_ptr<node::Feed> changes, bool begun)
      : host_(host), outbox_(std::move(outbox)), changes_(std::move(changes)), begun_(begun) {}

  Task<Result<feed::Page>> Next(std::size_t bytes, Instant until) override {
    COT_CO_TRY(co_await MarkIfDue());
    begun_ = true;
    COT_CO_TRY(CheckNotRestoring());
    std::vector<std::string> published = std::exchange(passed_on_, {});
    // A restored database has the same keys, and its records may have to be published again.
    if (std::exchange(read_from_, FirstShard()) != FirstShard()) published.clear();
    COT_CO_TRY(co_await TrimLogKeys(host_.world, host_.directory->ranges(), outbox_.from(0),
                                    std::move(published)));
    COT_CO_ASSIGN(feed::Page page, co_await changes_->Next(bytes, until));
    for (feed::Change& change : *page.mutable_changes()) {
      if (!change.has_after()) continue;
      if (MayNeedMark(change)) mark_due_ = host_.world->Now();
      if (IsInsertLogKey(change.key()) && !TakeRecord(change)) change.clear_after();
    }
    co_return page;
  }

 private:
  /// Tells the database from a later one of its name.
  ShardId FirstShard() const {
    const node::View view = host_.directory->Find(outbox_.from(0));
    return view.keyspace == nullptr ? ShardId() : view.keyspace->shards.front().id;
  }

  Status CheckNotRestoring() const {
    if (!host_.directory->control().IsBeingRestored(outbox_.from(0))) return Ok();
    return Fail(ErrorCode::kBeingRestored);
  }

  /// Returns whether the record is to be published.
  bool TakeRecord(const feed::Change& change) {
    if (!change.key().starts_with(InsertLogPrefix(StorageOf(change.key()), outbox_.name())))
      return false;
    AddKeysOfLogRecord(change.key(), change.after(), &passed_on_);
    // A new view begins with the table's rows, and a rebuilt one also with what is left to publish.
    return !change.scanned() || host_.directory->map()->Find(outbox_.name()) != nullptr;
  }

  /// Whether another table may have taken the name.
  bool MayNeedMark(const feed::Change& change) const {
    if (change.scanned() || !change.key().starts_with(EntryKey(0).substr(0, 2))) return false;
    catalog::Entry entry;
    if (!entry.ParseFromString(change.after())) return false;
    catalog::Entry before;
    // The mark is removed when the view goes, which this worker may not know yet.
    if (before.ParseFromString(change.before()) && HasOutboxMark(before.relation(), outbox_.name()))
      return false;
    return entry.schema().name() == outbox_.schema() ||
           (entry.relation().name() == outbox_.table() &&
            !HasOutboxMark(entry.relation(), outbox_.name()));
  }

  Task<Status> MarkIfDue() {
    runtime::World& world = *host_.world;
    if (world.Now() < mark_due_) co_return Ok();
    COT_CO_TRY(CheckNotRestoring());
    const MarkEdit add = [this](const Catalog& catalog) { return AddOutboxMark(catalog, outbox_); };
    const Status marked = co_await EditMarks(host_, outbox_.from(0), &add);
    mark_due_ = marked ? Instant::max() : world.Now() + kOutboxMarkRetry;
    if (!marked) world.log().Warn("view", "{}: {}", outbox_.name(), marked.error().message);
    // A running outbox that waited for the mark could fall behind the history.
    co_return begun_ ? Ok() : marked;
  }

  const node::ViewHost host_;
  const view::Definition outbox_;
  const std::unique_ptr<node::Feed> changes_;
  std::vector<std::string> passed_on_;  // the keys of the last page's records
  ShardId read_from_;                   // FirstShard before that page was read
  bool begun_;
  Instant mark_due_ = Instant::min();
};

}  // namespace

Result<std::unique_ptr<node::Feed>> OpenOutboxFeed(const node::ViewHost& host,
                                                   const view::Definition& outbox,
                                                   const std::string& position) {
  const auto keep = [&](std::unique_ptr<node::Feed> stored) {
    return std::make_unique<InsertLogKeeper>(host, outbox, std::move(stored),
                                             position != node::Feeds::kStart);
  };
  return OpenTableFeed(host, outbox, outbox.from(0), position, keep);
}

Task<Status> StopInsertLog(node::ViewHost host, std::string database, std::string view) {
  if (host.directory->map()->Find(database) == nullptr) co_return Ok();
  std::set<std::uint32_t> logs;
  logs.insert(InsertLogStorage(0));  // the table may be gone
  const MarkEdit remove = [&view, &logs](const Catalog& catalog) {
    return RemoveOutboxMark(catalog, view, &logs);
  };
  COT_CO_TRY(co_await EditMarks(host, database, &remove));
  for (const std::uint32_t log : logs) {
    COT_CO_TRY(co_await TrimInsertLogPrefix(host, database, InsertLogPrefix(log, view)));
  }
  co_return Ok();
}

Task<Status> StopReplacedInsertLog(node::ViewHost host, view::Definition next) {
  if (host.directory->map()->Find(next.name()) == nullptr) co_return Ok();
  COT_CO_ASSIGN(const node::ViewState replaced,
                co_await node::FindView(host, next.name(), host.world->Now() + kInsertLogTimeout));
  const view::Definition& old = replaced.definition;
  if (!IsTableOutbox(old) || (IsTableOutbox(next) && next.from(0) == old.from(0))) co_return Ok();
  co_return co_await StopInsertLog(host, old.from(0), next.name());
}

}  // namespace coterie::sql
