#include "sql/state/activity/transaction_ids.h"

#include <algorithm>
#include <set>
#include <string>
#include <tuple>
#include <utility>

#include "base/coding.h"
#include "coterie/activity.pb.h"
#include "sql/catalog/layout.h"
#include "sql/mutants.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr Duration kIdRenewalInterval = 5s;
/// After a renewal. A commit that begins by then has time to end within the lease.
constexpr Duration kIdCommitWithin = 20s;
constexpr std::int64_t kIdLeaseUs = 60'000'000;
constexpr Duration kIdTimeout = 10s;

std::string TransactionIdsKey() { return {kLayout, 'x'}; }

std::string CommitSlotKey(std::uint64_t id) {
  const std::uint64_t slot = id % TransactionIds::kSlots;
  return {kLayout, 'x', static_cast<char>(slot >> 8U), static_cast<char>(slot)};
}

std::string CommitSlotValue(std::uint64_t id) {
  std::string value(1, kLayout);
  PutBigEndian64(value, id);
  return value;
}

std::optional<activity::TransactionIds> ParseTransactionIds(
    const std::optional<std::string>& value) {
  activity::TransactionIds ids;
  if (!ids.ParseFromString(value.value_or(""))) return std::nullopt;
  ids.set_next(std::max(ids.next(), TransactionIds::kFirst));
  return ids;
}

std::unexpected<SqlError> UnreadableTransactionIds() {
  return Refuse("XX001", "the record of transaction IDs cannot be read");
}

/// What one write of the record does.
struct IdChanges {
  std::size_t wanted = 0;
  std::map<std::uint64_t, bool> ended{};  // whether each is committed
  std::set<std::uint64_t> to_renew{};
  std::int64_t now = 0;
  std::vector<std::uint64_t> assigned{};
  std::vector<std::uint64_t> renewed{};
};

Task<Status> ApplyIdChanges(node::RangeTransaction* transaction, IdChanges* changes) {
  constexpr int kSlotsAtOnce = 1000;
  changes->assigned.clear();
  changes->renewed.clear();
  std::vector<std::string> key(1, TransactionIdsKey());
  COT_CO_ASSIGN(
      const auto locked,
      co_await transaction->Lock(std::move(key), txn::LockMode::kExclusive, txn::IfLocked::kWait));
  const auto before = locked.empty() ? std::nullopt : ParseTransactionIds(locked.front().value);
  if (!before) co_return Fail(ErrorCode::kMalformed, "the record of transaction IDs");
  activity::TransactionIds after;
  std::set<std::uint64_t> slots_in_use;
  for (int from = 0; from < before->running_size(); from += kSlotsAtOnce) {
    const int to = std::min(before->running_size(), from + kSlotsAtOnce);
    std::vector<std::string> keys;
    for (int i = from; i < to; ++i) keys.push_back(CommitSlotKey(before->running(i).id()));
    COT_CO_ASSIGN(const auto slots, co_await transaction->GetMany(std::move(keys)));
    for (int i = from; i < to; ++i) {
      const std::uint64_t id = before->running(i).id();
      const bool committed = slots[static_cast<std::size_t>(i - from)] == CommitSlotValue(id);
      if (committed || before->running(i).until() <= changes->now) continue;
      if (const auto ended = changes->ended.find(id); ended != changes->ended.end()) {
        if (ended->second) COT_CO_TRY(transaction->Put(CommitSlotKey(id), CommitSlotValue(id)));
        continue;
      }
      auto& kept = *after.add_running() = before->running(i);
      slots_in_use.insert(id % TransactionIds::kSlots);
      if (!changes->to_renew.contains(id)) continue;
      kept.set_until(changes->now + kIdLeaseUs);
      changes->renewed.push_back(id);
    }
  }
  if (slots_in_use.size() + changes->wanted > TransactionIds::kSlots)
    co_return Fail(ErrorCode::kOverloaded, "too many transactions have IDs");
  std::uint64_t next = before->next();
  for (; changes->assigned.size() < changes->wanted; ++next) {
    // As an xid, which has 32 bits, the numbers below 3 are reserved.
    if (static_cast<std::uint32_t>(next) < 3 ||
        slots_in_use.contains(next % TransactionIds::kSlots))
      continue;
    auto& added = *after.add_running();
    added.set_id(next);
    added.set_until(changes->now + kIdLeaseUs);
    changes->assigned.push_back(next);
  }
  after.set_next(next);
  transaction->AllowWhenFull(TransactionIdsKey());
  co_return transaction->Put(TransactionIdsKey(), after.SerializeAsString());
}

}  // namespace

struct TransactionIds::Update {
  explicit Update(runtime::Executor& executor) : done(executor) {}

  IdChanges changes;
  Instant began{};
  std::optional<Status> result;
  runtime::Notification done;
};

TransactionIds::TransactionIds(Database& database)
    : database_(database), wake_(database.world().executor()) {}

std::shared_ptr<TransactionIds::Update> TransactionIds::NextUpdate() {
  if (next_ == nullptr) next_ = std::make_shared<Update>(database_.world().executor());
  return next_;
}

void TransactionIds::StartWriting() {
  wake_.NotifyAll();
  if (!std::exchange(writing_, true)) scope_.Spawn(WriteUpdates());
}

Task<void> TransactionIds::WriteUpdates() {
  runtime::World& world = database_.world();
  for (Instant renew_at = world.Now() + kIdRenewalInterval;
       next_ != nullptr || !running_.empty();) {
    if (next_ == nullptr && world.Now() < renew_at) {
      std::ignore = co_await wake_.WaitUntil(renew_at);
      continue;
    }
    const std::shared_ptr<Update> update = current_ = NextUpdate();
    next_.reset();
    IdChanges* const changes = &update->changes;
    for (const auto& [id, lease] : running_) changes->to_renew.insert(id);
    changes->now = TimestampNow(world);
    update->began = world.Now();
    renew_at = update->began + kIdRenewalInterval;
    const auto written = co_await database_.ranges().Run(
        database_.keyspace(),
        [changes](node::RangeTransaction& one) { return ApplyIdChanges(&one, changes); },
        update->began + kIdTimeout, txn::Isolation::kSnapshot);
    for (const std::uint64_t id : changes->renewed) {
      const auto found = running_.find(id);
      if (written && found != running_.end()) found->second.renewed = update->began;
    }
    update->result = written ? Ok() : Status(std::unexpected(written.error()));
    update->done.NotifyAll();
    current_.reset();
  }
  writing_ = false;
}

Task<SqlResult<std::uint64_t>> TransactionIds::Assign() {
  const std::shared_ptr<Update> update = NextUpdate();
  const std::size_t place = update->changes.wanted++;
  StartWriting();
  while (!update->result) std::ignore = co_await update->done.Wait();
  if (!*update->result) {
    // If the ID was stored regardless, no session has it, and it expires.
    Error error = update->result->error();
    error.outcome = coterie::Outcome::kNotApplied;
    co_return std::unexpected(ErrorOf(error));
  }
  const std::uint64_t id = update->changes.assigned[place];
  running_[id] = {.renewed = update->began};
  StartWriting();
  co_return id;
}

SqlStatus TransactionIds::MarkCommit(std::uint64_t id, Work* work) {
  Lease& lease = running_[id];
  if (database_.world().Now() > lease.renewed + kIdCommitWithin &&
      !COT_SQL_MUTANT(kCommitsExpiredId))
    return Refuse("40001", "could not serialize access: the transaction's ID has expired");
  lease.marked = true;
  return work->Put(CommitSlotKey(id), CommitSlotValue(id));
}

void TransactionIds::Unmark(std::uint64_t id) { running_[id].marked = false; }

bool TransactionIds::End(std::uint64_t id, bool committed) {
  const auto lease = running_.extract(id);
  const bool unwritten = !lease.empty() && !lease.mapped().marked;
  if (unwritten) NextUpdate()->changes.ended[id] = committed;
  StartWriting();
  return unwritten;
}

Task<void> TransactionIds::AwaitEnded() {
  const std::shared_ptr<Update> last = next_ != nullptr ? next_ : current_;
  while (last != nullptr && !last->result) std::ignore = co_await last->done.Wait();
}

Task<SqlResult<TransactionIds::Outcome>> TransactionIds::OutcomeOf(std::uint64_t id) {
  Work reader(database_, txn::Isolation::kReadCommitted);
  Snapshot snapshot(reader);
  const std::int64_t now = TimestampNow(database_.world());
  std::vector<std::string> keys = {TransactionIdsKey(), CommitSlotKey(id)};
  COT_CO_ASSIGN(const auto values, co_await reader.GetMany(std::move(keys), &snapshot));
  const std::optional<activity::TransactionIds> ids = ParseTransactionIds(values[0]);
  if (!ids) co_return UnreadableTransactionIds();
  if (id >= ids->next()) co_return Outcome::kUnassigned;
  if (values[1] == CommitSlotValue(id)) co_return Outcome::kCommitted;
  for (const auto& running : ids->running()) {
    if (running.id() == id)
      co_return running.until() > now ? Outcome::kInProgress : Outcome::kAborted;
  }
  co_return id < kFirst || id + kSlots < ids->next() ? Outcome::kForgotten : Outcome::kAborted;
}

Task<SqlResult<TransactionIds::Visible>> TransactionIds::Read(Work* work, Snapshot* snapshot) {
  const std::int64_t began = TimestampNow(database_.world());
  // The record changes all the time, so it must not be among a serializable transaction's reads.
  std::optional<Work> historical;
  if (work->isolation() == txn::Isolation::kSerializable) {
    COT_CO_TRY(co_await work->FixReadTime());
    work = &historical.emplace(database_, txn::Isolation::kSerializable, work->at());
  }
  COT_CO_ASSIGN(const auto record, co_await work->Get(TransactionIdsKey(), snapshot));
  const std::optional<activity::TransactionIds> ids = ParseTransactionIds(record);
  if (!ids) co_return UnreadableTransactionIds();
  std::vector<std::string> keys;
  for (const auto& running : ids->running()) keys.push_back(CommitSlotKey(running.id()));
  COT_CO_ASSIGN(const auto slots, co_await work->GetMany(std::move(keys), snapshot));
  // A lease may have been renewed since an old snapshot, so it is judged by the snapshot's time.
  constexpr std::int64_t kMsBefore2000 = 946'684'800'000;
  const std::int64_t read_at =
      work->isolation() == txn::Isolation::kReadCommitted
          ? began
          : (static_cast<std::int64_t>(clock::PhysicalMs(work->at())) - kMsBefore2000) * 1000;
  Visible visible{.next = ids->next()};
  for (std::size_t i = 0; i < slots.size(); ++i) {
    const auto& running = ids->running(static_cast<int>(i));
    if (slots[i] != CommitSlotValue(running.id()) && running.until() > read_at)
      visible.in_progress.push_back(running.id());
  }
  co_return visible;
}

}  // namespace coterie::sql
