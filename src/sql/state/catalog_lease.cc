#include "sql/state/catalog_lease.h"

#include <algorithm>
#include <chrono>
#include <tuple>
#include <utility>

#include "base/coding.h"
#include "base/knob.h"
#include "base/prefix_end.h"
#include "runtime/executor.h"
#include "sql/catalog/layout.h"
#include "sql/mutants.h"
#include "sql/state/database.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// A renewal costs three requests, so a lease is held only where more than that are saved.
constexpr Knob kLeaseUsesMin("sql.lease_uses", 8);
constexpr Duration kLeaseRenewAfter = CatalogLease::kTerm / 2;
constexpr Duration kLeaseRetryAfter = 50ms;
/// The catalog may be in another data center than a placed table, so even a rare statement on that
/// table needs the lease. It is kept for this long after the last statement.
constexpr Duration kLeaseKeptFor = std::chrono::minutes(10);
constexpr Duration kKeptLeaseRetryAfter = 250ms;
/// So much faster or slower another node's clock may run over one term.
constexpr Duration kLeaseDrift = CatalogLease::kTerm / 50;
constexpr Duration kLeaseRevokeTimeout = 30s;

/// Exists while a node may hold leases. It follows the version's key, so one request finds both.
std::string LeaseHolderKey(std::uint64_t node) {
  std::string key = VersionKey();
  PutBigEndian64(key, node);
  return key;
}

clock::HybridTime OneTermAfter(clock::HybridTime at) {
  const auto term_ms = std::chrono::duration_cast<std::chrono::milliseconds>(CatalogLease::kTerm);
  return clock::MakeHybridTime(clock::PhysicalMs(at) + static_cast<std::uint64_t>(term_ms.count()),
                               0);
}

Task<Status> RegisterLeaseHolder(node::RangeTransaction* transaction, std::string key) {
  co_return transaction->Put(std::move(key), std::string(1, kLayout));
}

struct LeaseRevocation {
  runtime::Notification answered;
  std::size_t waiting = 0;
  clock::HybridTime used_upto{};
  std::vector<std::string> silent{};
};

Task<void> RevokeLeasesOf(Database* database, std::uint64_t node, Instant deadline,
                          LeaseRevocation* revocation) {
  ++revocation->waiting;
  std::optional<clock::HybridTime> used;
  if (database->host.revoke_leases) used = co_await database->host.revoke_leases(node, deadline);
  if (used) {
    revocation->used_upto = std::max(revocation->used_upto, *used);
  } else {
    revocation->silent.push_back(LeaseHolderKey(node));
  }
  if (--revocation->waiting == 0) revocation->answered.NotifyAll();
}

/// A write gets a timestamp above every earlier read of its key.
Task<Status> ReadCatalogVersionAt(Database* database, clock::HybridTime at) {
  COT_CO_ASSIGN(const auto reader,
                database->ranges().Begin(database->keyspace(), {},
                                         database->world().Now() + kLeaseRevokeTimeout));
  COT_CO_TRY(co_await reader->AdvanceTo(at));
  COT_CO_TRY(co_await reader->Get(VersionKey()));
  co_return Ok();
}

}  // namespace

CatalogLease::CatalogLease(Database& database)
    : database_(database), commit_ended_(database.world().executor()) {}

CatalogPtr CatalogLease::Use() {
  if (!database_.host.revoke_leases) return nullptr;
  const Instant now = database_.world().BootNow();
  if (now >= counted_since_ + kLeaseRenewAfter) {
    counted_since_ = now;
    uses_ = 0;
    if (database_.host.has_tablespaces()) keep_until_ = now + kLeaseKeptFor;
  }
  if (now < keep_until_ && renewing_.empty()) renewing_.Spawn(Keep());
  if (++uses_ >= kLeaseUsesMin.value() && now >= next_renewal_ && renewing_.empty()) {
    next_renewal_ = now + kLeaseRetryAfter;
    renewing_.Spawn(Renew());
  }
  const bool expired = now >= expiry_ && !COT_SQL_MUTANT(kLeaseForEver);
  if (!held_ || expired || version_ != database_.catalog()->version()) return nullptr;
  return database_.catalog();
}

bool CatalogLease::Covers(std::uint64_t version, clock::HybridTime at) {
  if (!held_ || version != version_ || at > end_) return false;
  used_upto_ = std::max(used_upto_, at);
  return true;
}

Task<void> CatalogLease::Keep() {
  runtime::World& world = database_.world();
  while (world.BootNow() < keep_until_ && !database_.host.dropped()) {
    if (const Instant now = world.BootNow(); now < next_renewal_) {
      co_await runtime::Sleep(world.executor(), next_renewal_ - now);
      continue;
    }
    next_renewal_ = world.BootNow() + kKeptLeaseRetryAfter;
    co_await Renew();
    // Otherwise the first statement after a schema change would have to read it.
    if (held_ && version_ > database_.catalog()->version())
      std::ignore = co_await database_.LatestCatalog();
  }
}

Task<void> CatalogLease::Renew() {
  // The statement that has asked goes first, and may find a newer catalog.
  co_await runtime::Yield(database_.world().executor());
  // A keyspace without a version is no database yet, and gets no keys of SQL's.
  if (database_.catalog()->version() == 0 || !database_.host.may_lease()) co_return;
  const Result<bool> registered = co_await TryRenew();
  if (registered.value_or(true)) co_return;
  const std::string key = LeaseHolderKey(database_.host.node);
  const auto done = co_await database_.ranges().Run(
      database_.keyspace(),
      [key](node::RangeTransaction& transaction) { return RegisterLeaseHolder(&transaction, key); },
      database_.world().Now() + kTerm);
  // On a full disk it would fail again.
  if (!done) next_renewal_ = database_.world().BootNow() + kTerm;
  if (done) std::ignore = co_await TryRenew();
}

// A schema change locks the version before it looks for holders. So either this lock is refused, or
// the schema change finds the node's registration.
Task<Result<bool>> CatalogLease::TryRenew() {
  const std::uint64_t revocations = revocations_;
  const Instant began = database_.world().BootNow();
  COT_CO_ASSIGN(
      const auto transaction,
      database_.ranges().Begin(database_.keyspace(), {.isolation = txn::Isolation::kReadCommitted},
                               database_.world().Now() + kTerm));
  std::vector<std::string> keys = {VersionKey(), LeaseHolderKey(database_.host.node)};
  COT_CO_ASSIGN(
      const auto locked,
      co_await transaction->Lock(std::move(keys), txn::LockMode::kShared, txn::IfLocked::kFail));
  catalog::Version version;
  if (locked.size() != 2 || !version.ParseFromString(locked[0].value.value_or("")))
    co_return Fail(ErrorCode::kMalformed, "the version of the catalog");
  if (!locked[1].value) co_return false;
  // That confirms that both locks were held at once.
  COT_CO_TRY(co_await transaction->Commit());
  if (revocations != revocations_) co_return true;
  held_ = true;
  version_ = version.number();
  expiry_ = began + kTerm;
  end_ = OneTermAfter(transaction->began());
  next_renewal_ = began + kLeaseRenewAfter;
  co_return true;
}

void CatalogLease::Commit::Finish(clock::HybridTime at) {
  in_doubt_ = false;
  lease_.used_upto_ = std::max(lease_.used_upto_, at);
}

CatalogLease::Commit::~Commit() {
  if (in_doubt_) {
    lease_.used_upto_ = std::max(lease_.used_upto_, end_);
    lease_.doubt_expiry_ = std::max(lease_.doubt_expiry_, expiry_);
  }
  if (--lease_.commits_ == 0) lease_.commit_ended_.NotifyAll();
}

Task<std::optional<clock::HybridTime>> CatalogLease::GiveUp() {
  runtime::World& world = database_.world();
  held_ = false;
  ++revocations_;
  // A migration would otherwise have it take a lease between any two of its statements.
  uses_ = 0;
  next_renewal_ = world.BootNow() + kLeaseRetryAfter;
  const Instant deadline = world.Now() + kTerm;
  while (commits_ > 0 && !COT_SQL_MUTANT(kLeaseForgetsCommits)) {
    const bool ended = co_await commit_ended_.WaitUntil(deadline);
    if (!ended) co_return std::nullopt;
  }
  if (world.BootNow() < doubt_expiry_) co_return std::nullopt;
  co_return used_upto_;
}

Task<SqlResult<std::vector<std::string>>> RevokeCatalogLeases(Database* database,
                                                              std::uint64_t version) {
  runtime::World& world = database->world();
  // Every lease began before the lock was granted.
  const Instant expiry = world.Now() + CatalogLease::kTerm + kLeaseDrift;
  const auto reader =
      database->ranges().Begin(database->keyspace(), {}, world.Now() + kLeaseRevokeTimeout);
  if (!reader) co_return std::unexpected(ErrorOf(reader.error()));
  const clock::HybridTime end = OneTermAfter((*reader)->began());
  const std::string prefix = VersionKey();
  const auto items = co_await (*reader)->Scan(prefix, PrefixEnd(prefix), 0);
  if (!items) co_return std::unexpected(ErrorOf(items.error()));

  LeaseRevocation revocation{.answered = runtime::Notification(world.executor())};
  runtime::Scope asking;
  for (const txn::Item& item : *items) {
    std::string_view rest = std::string_view(item.key()).substr(prefix.size());
    if (rest.empty()) {
      catalog::Version committed;
      if (!committed.ParseFromString(item.value()))
        co_return Refuse("XX001", "the catalog cannot be read");
      if (committed.number() >= version)
        co_return Refuse("40001", "could not serialize access due to a concurrent schema change");
    } else if (rest.size() == sizeof(std::uint64_t) && !COT_SQL_MUTANT(kKeepsLeases)) {
      asking.Spawn(RevokeLeasesOf(database, *GetBigEndian64(rest), expiry, &revocation));
    }
  }
  while (revocation.waiting > 0) std::ignore = co_await revocation.answered.Wait();
  if (!revocation.silent.empty()) {
    if (!COT_SQL_MUTANT(kPresumesLeaseOver)) co_await runtime::SleepUntil(world.executor(), expiry);
    revocation.used_upto = std::max(revocation.used_upto, end);
  }
  if (revocation.used_upto != clock::HybridTime()) {
    const Status read = co_await ReadCatalogVersionAt(database, revocation.used_upto);
    if (!read) co_return std::unexpected(ErrorOf(read.error()));
  }
  co_return std::move(revocation.silent);
}

}  // namespace coterie::sql
