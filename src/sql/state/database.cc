#include "sql/state/database.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/prefix_end.h"
#include "keyspace/placement_rules.h"
#include "node/kind/ranges.h"
#include "runtime/executor.h"
#include "sql/catalog/layout.h"
#include "sql/scoped_assign.h"
#include "sql/state/activity/monitor.h"
#include "sql/state/activity/transaction_ids.h"
#include "sql/state/advisory_locks.h"
#include "sql/state/catalog_lease.h"
#include "sql/state/catalog_reader.h"
#include "sql/state/locks/lock_manager.h"
#include "sql/state/offloader.h"
#include "sql/state/session_state.h"
#include "sql/state/statistics/refresher.h"
#include "sql/state/statistics/statistics_cache.h"
#include "sql/state/sweeper.h"
#include "sql/state/table_shards.h"
#include "sql/state/tablespaces.h"
#include "sql/state/vector_indexes.h"
#include "sql/state/work.h"

namespace coterie::sql {

using node::RangeTransaction;
using runtime::Task;

namespace {

constexpr Duration kPatience = 30s;
constexpr std::uint32_t kLostAtOnce = 400;
constexpr Duration kRestorePoll = 1s;
/// Longer than any transaction lives: see Work::Commit.
constexpr std::int64_t kLostAfterNs = std::chrono::nanoseconds(std::chrono::hours(24)).count();
constexpr Duration kNoteKeptEvery = std::chrono::hours(6);

Task<Status> PutNote(RangeTransaction* transaction, std::string key, std::string note) {
  co_return transaction->Put(std::move(key), std::move(note));
}

Task<Status> ListLost(RangeTransaction* transaction, std::int64_t now_ns,
                      std::vector<std::uint32_t>* out) {
  const std::string prefix = GarbageKey(0).substr(0, 2);
  COT_CO_ASSIGN(const auto items,
                co_await transaction->Scan(prefix, PrefixEnd(prefix), kLostAtOnce));
  out->clear();
  if (items.empty()) co_return Ok();
  // Without a catalog, these keys may be another application's.
  COT_CO_ASSIGN(const auto version, co_await transaction->Get(VersionKey()));
  if (!version) co_return Ok();
  for (const txn::Item& item : items) {
    const auto garbage = DecodeGarbage(item.value());
    if (!garbage || (!garbage->ended && now_ns - garbage->noted_ns < kLostAfterNs)) continue;
    std::uint32_t storage = 0;
    for (const char c : item.key().substr(2))
      storage = storage << 8 | static_cast<unsigned char>(c);
    out->push_back(storage);
  }
  co_return Ok();
}

/// A failure changes no result, so the statement goes on.
Task<void> BeginShardAt(Database* database, std::string key) {
  runtime::World& world = database->world();
  const Status split = co_await database->ranges().ChangeBorder(
      database->keyspace(), std::move(key), /*merge=*/false, world.Now() + kPatience);
  // kInvalidArgument means that a shard begins there already.
  if (!split && split.error().code != ErrorCode::kInvalidArgument)
    world.log().Warn("sql", "cannot give a table its own shard: {}", Describe(split.error()));
}

}  // namespace

SqlError ErrorOf(const Error& error) {
  if (std::optional<SqlError> why = InterruptionOf(error)) return std::move(*why);
  SqlError out{.state = "58000", .message = InfoOf(error.code).cause.data()};
  out.detail = Describe(error);
  if (error.outcome == Outcome::kUnknown) {
    out.state = "40003";
    out.message = "it is not known whether the transaction was committed";
  } else if (error.code == ErrorCode::kContended) {
    out.state = "40001";
    out.message = "could not serialize access due to concurrent update";
    out.hint = "The transaction might succeed if retried.";
  } else if (error.code == ErrorCode::kLocked) {
    out.state = "55P03";
    out.message = "could not obtain a lock";
  } else if (error.code == ErrorCode::kTooManyOperations || error.code == ErrorCode::kTooLarge) {
    out.state = "54000";
    out.message = "the transaction writes too much";
  } else if (error.code == ErrorCode::kOverloaded && error.message.contains("request_memory")) {
    out.state = "53200";
    out.message = "out of memory";
    out.detail = error.message;
    out.hint = "The statement might succeed if retried.";
  } else if (error.code == ErrorCode::kUnimplemented) {
    out.state = "0A000";
  } else if (error.code == ErrorCode::kBeforeHistory) {
    out.state = "72000";
    out.hint = "\"coterie set history 24h\" has the keyspace remember longer from then on.";
  } else if (error.code == ErrorCode::kDiskFull || error.code == ErrorCode::kQuota) {
    out.state = "53100";
  }
  return out;
}

Database::Database(runtime::World& world, node::Ranges& ranges, std::string keyspace,
                   std::shared_ptr<Monitor> monitor)
    : offloader(std::make_shared<Offloader>(world)),
      world_(world),
      ranges_(ranges),
      keyspace_(std::move(keyspace)),
      monitor_(monitor != nullptr ? std::move(monitor) : std::make_shared<Monitor>(world)),
      usage_(catalog_, TimestampNow(world)),
      locks_(std::make_unique<AdvisoryLocks>(*this)),
      statistics_(std::make_unique<StatisticsCache>(*this, [this] { refresher_->Wake(); })),
      refresher_(std::make_unique<StatisticsRefresher>(*this)),
      sweeper_(std::make_unique<Sweeper>(*this)),
      lease_(std::make_unique<CatalogLease>(*this)),
      lock_manager_(std::make_unique<LockManager>(*this)),
      transaction_ids_(std::make_unique<TransactionIds>(*this)),
      vector_indexes_(std::make_unique<VectorIndexes>(*this)) {
  monitor_->Add(this);
}

Database::~Database() {
  monitor_->Remove(this);
  refresher_.reset();
  scope_.Cancel();
  sweeper_.reset();
}

void Database::AdoptCatalog(const CatalogPtr& catalog) {
  if (catalog->version() <= catalog_->version()) return;
  catalog_ = catalog;
  catalog_charge_ = world_.memory().Charge(runtime::MemoryConsumer::kCatalogs, catalog->bytes());
}

const std::string& Database::keyspace() const {
  static const std::string kNone;
  return host.dropped() ? kNone : keyspace_;
}

SqlStatus Database::CheckExists() const {
  if (!host.dropped()) return {};
  return Refuse("57P01", "terminating connection: database \"" + keyspace_ + "\" was dropped");
}

void Database::NoteCatalog(const CatalogPtr& catalog) {
  const auto note = [catalog](Database& at) { at.AdoptCatalog(catalog); };
  note(*this);
  if (host.tell_siblings) host.tell_siblings(note);
}

Task<SqlResult<CatalogPtr>> Database::CatalogOf(Work* work) {
  if (!std::exchange(swept_, true)) scope_.Spawn(SweepLost());
  const ScopedAssign reads(work->reads_catalog, true);
  for (;;) {
    COT_CO_ASSIGN(const std::optional<std::string> found, co_await work->Get(VersionKey()));
    const std::string record = found.value_or(std::string());
    catalog::Version version;
    if (!version.ParseFromString(record)) co_return Refuse("XX001", "the catalog cannot be read");
    if (version.number() == catalog_->version()) {
      work->NoteCatalog(catalog_);
      co_return catalog_;
    }
    const clock::HybridTime version_at = work->at();
    SqlResult<CatalogPtr> read = co_await ReadCatalog(work, catalog_, record);
    // At read committed the read time can move, and the entries would be those of another version.
    if (work->at() != version_at && (read || read.error().state == "XX001")) continue;
    COT_CO_ASSIGN(CatalogPtr catalog, std::move(read));
    AdoptCatalog(catalog);
    work->NoteCatalog(catalog);
    co_return catalog;
  }
}

Task<SqlResult<CatalogPtr>> Database::LatestCatalog(SessionState* session) {
  for (const Instant deadline = world_.Now() + kPatience;;) {
    Work reader(*this);
    reader.watcher().session = session;
    SqlResult<CatalogPtr> catalog = co_await CatalogOf(&reader);
    if (catalog || catalog.error().state != "40001" || world_.Now() >= deadline) co_return catalog;
  }
}

Task<SqlResult<std::uint32_t>> Database::NewStorage(keyspace::Placement placement) {
  if (!keyspace::IsDefault(placement)) {
    if (tablespaces_ == nullptr) tablespaces_ = std::make_shared<Tablespaces>(*this);
    co_return co_await tablespaces_->NewStorage(std::move(placement));
  }
  if (storages_.empty()) {
    COT_CO_ASSIGN(const std::vector<std::uint32_t> reserved,
                  co_await ReserveStorages(this, std::move(placement), /*may_create=*/true));
    // The catalog's version sorts after the tables, and would otherwise move at each split.
    if (reserved.back() <= table_shards_max) co_await BeginShardAt(this, ChunksKey(0));
    storages_.insert(storages_.end(), reserved.begin(), reserved.end());
  }
  const std::uint32_t storage = storages_.back();
  storages_.pop_back();
  if (storage <= table_shards_max) co_await BeginShardAt(this, StorageKey(storage));
  co_return storage;
}

void Database::Keep(std::uint32_t storage) {
  kept_.insert(storage);
  if (!std::exchange(keeps_, true)) scope_.Spawn(NoteKept());
}

Task<void> Database::NoteKept() {
  while (!kept_.empty()) {
    co_await runtime::Sleep(world_.executor(), kNoteKeptEvery);
    const std::string note = EncodeGarbage({.noted_ns = world_.WallNow().earliest_ns});
    for (const std::uint32_t storage : std::set(kept_)) {
      (void)co_await ranges_.Run(
          keyspace(), [=](RangeTransaction& t) { return PutNote(&t, GarbageKey(storage), note); },
          world_.Now() + kPatience);
    }
  }
  keeps_ = false;
}

void Database::Sweep(std::vector<std::uint32_t> storages) {
  for (const std::uint32_t storage : storages) {
    kept_.erase(storage);
    statistics_->Forget(storage);
  }
  if (!storages.empty()) sweeper_->Add(storages);
}

Task<void> Database::AwaitRestore() {
  while (host.being_restored()) co_await runtime::Sleep(world_.executor(), kRestorePoll);
}

Task<void> Database::SweepLost() {
  co_await AwaitRestore();
  std::vector<std::uint32_t> lost;
  const std::int64_t now_ns = world_.WallNow().earliest_ns;
  const auto done = co_await ranges_.Run(
      keyspace(), [&lost, now_ns](RangeTransaction& t) { return ListLost(&t, now_ns, &lost); },
      world_.Now() + kPatience);
  if (done) sweeper_->Add(lost);
}

}  // namespace coterie::sql
