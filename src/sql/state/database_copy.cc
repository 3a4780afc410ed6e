#include "sql/state/database_copy.h"

#include <iterator>
#include <set>
#include <utility>
#include <vector>

#include "base/knob.h"
#include "base/prefix_end.h"
#include "sql/catalog/insert_log.h"
#include "sql/catalog/layout.h"
#include "sql/catalog/tablespaces.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr Duration kDatabaseCopyStepTimeout = 120s;
constexpr Knob kDatabaseCopyPage("sql.template_page", 4000);

Task<Status> PutCopiedItems(node::RangeTransaction* transaction,
                            const std::vector<txn::Item>* items) {
  transaction->AllowLargeValues();
  for (const txn::Item& item : *items) COT_CO_TRY(transaction->Put(item.key(), item.value()));
  co_return Ok();
}

class DatabaseFiller {
 public:
  DatabaseFiller(runtime::World& world, node::Ranges& ranges, const NewDatabase& wanted,
                 std::string target)
      : world_(world), ranges_(ranges), wanted_(wanted), target_(std::move(target)) {}

  Task<SqlStatus> WriteLocale() {
    Catalog catalog;
    catalog::Schema schema = catalog.schemas().at(kPgCatalog);
    *schema.mutable_locale() = wanted_.locale;
    catalog.SetPostgresWords(true);  // a locale needs the same format version
    catalog.NextVersion();
    std::vector<txn::Item> items(2);
    items[0].set_key(EntryKey(kPgCatalog));
    items[0].set_value(catalog.Put(std::move(schema)));
    items[1].set_key(VersionKey());
    items[1].set_value(catalog.VersionRecord());
    return Write(std::move(items));
  }

  Task<SqlStatus> CopyTemplate() {
    const Status opened = co_await OpenSnapshot();
    if (!opened) co_return std::unexpected(ErrorOf(opened.error()));
    // The catalog and the list of garbage sort before the rows that they describe.
    txn::ScanPart part{.begin = std::string(1, kLayout),
                       .end = PrefixEnd(std::string(1, kLayout)),
                       .limit = static_cast<std::uint32_t>(kDatabaseCopyPage.value())};
    while (!part.begin.empty()) {
      COT_CO_TRY(wanted_.check_running());
      reader_->SetDeadline(Deadline());
      Result<txn::ScanPage> page = co_await reader_->ScanSome(part);
      if (!page) co_return std::unexpected(ErrorOf(page.error()));
      std::vector<txn::Item> kept;
      for (txn::Item& item : page->items) {
        if (IsOfKind(item.key(), EntryKey(0))) {
          COT_CO_TRY(co_await PlaceTable(&item));
          DetachFromOutboxes(&item);
        }
        if (IsOfKind(item.key(), GarbageKey(0))) garbage_.insert(item.key());
        if (IsCopied(item.key())) kept.push_back(std::move(item));
      }
      if (!kept.empty()) COT_CO_TRY(co_await Write(std::move(kept)));
      part.begin = std::move(page->next);
    }
    co_return SqlStatus();
  }

 private:
  Instant Deadline() const { return world_.Now() + kDatabaseCopyStepTimeout; }

  static bool IsOfKind(std::string_view key, std::string_view sample) {
    return key.starts_with(sample.substr(0, 2));
  }

  static void DetachFromOutboxes(txn::Item* item) {
    catalog::Entry entry;
    if (!entry.ParseFromString(item->value()) || !HasOutboxMark(entry.relation())) return;
    ClearOutboxMarks(entry.mutable_relation());
    item->set_value(entry.SerializeAsString());
  }

  /// Locks, leases, slots, prepared transactions, and temporary and dropped tables stay behind.
  bool IsCopied(std::string_view key) const {
    if (IsInsertLogKey(key)) return false;
    if (const std::uint32_t storage = StorageOf(key); storage != 0)
      return !garbage_.contains(GarbageKey(storage));
    if (IsOfKind(key, StatisticsKey(0)))
      return !garbage_.contains(GarbageKey(StorageOfStatistics(key)));
    for (const std::string& sample :
         {AdvisoryKey(""), ChangesKey(0), GarbageKey(0), TenureKey(0), PreparedKey(""), TurnKey(),
          VersionKey(), SlotKey(""), MessageKey("")}) {
      if (IsOfKind(key, sample)) return key == VersionKey();
    }
    return true;
  }

  Task<Status> OpenSnapshot() {
    COT_CO_ASSIGN(reader_, ranges_.Begin(wanted_.source, {.isolation = txn::Isolation::kSnapshot},
                                         Deadline()));
    const node::SnapshotOptions options{.lasting = true};
    co_return co_await reader_->FixSnapshot(options);
  }

  /// The rows of a placed table must never be written outside its data centers.
  Task<SqlStatus> PlaceTable(const txn::Item* item) {
    catalog::Entry entry;
    if (!entry.ParseFromString(item->value()))
      co_return Refuse("XX001", "the template's catalog cannot be read");
    const catalog::Relation& table = entry.relation();
    if (table.kind() != "r" || table.storage() < kFirstTablespaceStorage) co_return SqlStatus();
    COT_CO_ASSIGN(const keyspace::Placement placement, PlacementOfOptions(table));
    for (const std::uint32_t storage : Table(table).Storages()) {
      if (storage < kFirstTablespaceStorage || placement == keyspace::Placement()) continue;
      const Status placed =
          co_await ranges_.PlaceSpans(target_, SpansOfTablespace(storage), placement, Deadline());
      if (!placed) co_return std::unexpected(ErrorOf(placed.error()));
    }
    co_return SqlStatus();
  }

  // The same items may be written twice, so an unknown outcome is retried.
  Task<SqlStatus> Write(std::vector<txn::Item> items) {
    const auto put = [&items](node::RangeTransaction& t) { return PutCopiedItems(&t, &items); };
    for (const Instant deadline = Deadline();;) {
      const auto done = co_await ranges_.Run(target_, put, deadline);
      if (done) co_return SqlStatus();
      if (done.error().outcome != Outcome::kUnknown || world_.Now() >= deadline)
        co_return std::unexpected(ErrorOf(done.error()));
    }
  }

  runtime::World& world_;
  node::Ranges& ranges_;
  const NewDatabase& wanted_;
  const std::string target_;
  std::unique_ptr<node::OpenTransaction> reader_;
  std::set<std::string> garbage_;
};

}  // namespace

Task<SqlStatus> FillNewDatabase(runtime::World* world, node::Ranges* ranges,
                                const NewDatabase* wanted, std::string target) {
  DatabaseFiller filler(*world, *ranges, *wanted, std::move(target));
  if (wanted->source.empty()) co_return co_await filler.WriteLocale();
  co_return co_await filler.CopyTemplate();
}

}  // namespace coterie::sql
