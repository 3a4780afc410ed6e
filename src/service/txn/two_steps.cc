// Transactions that are committed in two steps (txn/two_steps.h): what is to be written, the key
// that says so, and whoever is told to go on.

#include "node/kind/two_steps.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/coding.h"
#include "base/knob.h"
#include "service/txn/held.h"
#include "service/txn/session.h"

namespace coterie::node {

namespace {
constexpr Knob kKeptAtOnce("txn.kept_keys", 1000);

std::string WithId(std::string name, const txn::Id& id) {
  PutBigEndian64(name, id.began());
  PutBigEndian64(name, id.number());
  return name;
}

/// The note, the keys, and how long those are.
std::string ValueOf(std::string note, const txn::Writes::Map& writes) {
  txn::Resolve written;
  for (const auto& [key, value] : writes) written.add_keys(key);
  const std::string keys = written.SerializeAsString();
  note += keys;
  PutBigEndian64(note, keys.size());
  return note;
}

}  // namespace

// -- a session's part --------------------------------------------------------------------

/// Locks are gone with their leaders: what was locked for itself is written as it is.
runtime::Task<Status> Session::KeepLocked() {
  std::vector<std::string> keys = core_.LockedAlone();
  if (keys.empty()) co_return Ok();
  BeginStatement();
  for (std::size_t from = 0; from < keys.size(); from += kKeptAtOnce.value()) {
    const auto begin = keys.begin() + static_cast<std::ptrdiff_t>(from);
    const std::vector<std::string> some(
        begin,
        begin + static_cast<std::ptrdiff_t>(std::min(kKeptAtOnce.value(), keys.size() - from)));
    COT_CO_ASSIGN(auto values, co_await GetMany(some));
    for (std::size_t n = 0; n < some.size(); ++n) {
      if (values[n]) COT_CO_TRY(Put(some[n], std::move(*values[n])));
    }
  }
  co_return Ok();
}

runtime::Task<Status> Session::Announce() {
  COT_CO_TRY(Usable());
  core_.Announce(owner_.Tick());
  scope_.Spawn(BeatLoop());
  co_return co_await Drive();
}

runtime::Task<Status> Session::Prepare(std::string anchor, clock::HybridTime after) {
  COT_CO_TRY(Usable());
  core_.Prepare(std::move(anchor), after);
  co_return co_await Drive();
}

void Session::Leave() {
  if (!Usable()) return;
  core_.Leave();
  Dispatch();
}

runtime::Task<Status> Session::CommitPrepared(std::string anchor) {
  std::vector<std::string> keys(1, anchor);
  COT_CO_ASSIGN(const auto locked,
                co_await Lock(std::move(keys), txn::LockMode::kExclusive, txn::IfLocked::kWait));
  if (!locked.front().value) co_return Fail(ErrorCode::kNotFound, "nothing is prepared there");
  const auto prepared = TwoSteps::Prepared::Parse(anchor, *locked.front().value);
  if (!prepared) co_return Fail(ErrorCode::kCorruptState, "a prepared transaction");
  core_.CommitPrepared(anchor, prepared->keys, owner_.Tick());
  Status done = co_await Decided();
  if (core_.incomplete()) co_return Fail(ErrorCode::kDamagedBackup, "it was prepared elsewhere");
  co_return done;
}

void Session::DropPrepared(const std::string& anchor, const std::vector<std::string>& keys) {
  core_.DropPrepared(anchor, keys);
  Dispatch();
}

// -- both steps --------------------------------------------------------------------------

runtime::Task<Status> Transactions::Prepare(OpenTransaction* transaction, std::string name,
                                            std::string note, Instant deadline) {
  Session& session = static_cast<Held*>(transaction)->session();
  if (session.serializable()) {
    co_return Fail(ErrorCode::kInvalidArgument, "what it has read cannot be kept as it is");
  }
  if (session.streams()) co_return Fail(ErrorCode::kTooLarge, "it is too large to be prepared");
  session.SetDeadline(deadline);
  COT_CO_TRY(co_await session.ConfirmLocks());
  COT_CO_TRY(co_await session.KeepLocked());
  const txn::Writes::Map& writes = session.writes();
  // Only the relay's rows, which begin with a zero byte, may lie before that key.
  const auto first = writes.lower_bound(std::string("\1"));
  if (first != writes.end() && first->first <= name) {
    co_return Fail(ErrorCode::kInvalidArgument, "it writes before the key that names it");
  }
  const std::string key = WithId(name, session.id());
  const std::string value = ValueOf(std::move(note), writes);
  for (resilience::Backoff backoff(resilience::kConflictRetry);;) {
    // Who meets what is being prepared looks for the key, and waits for what becomes of this.
    COT_CO_ASSIGN(const auto held, Begin(session.keyspace(), {}, deadline));
    Session& record = static_cast<Held*>(held.get())->session();
    std::string end = name;
    end.back() = static_cast<char>(end.back() + 1);
    COT_CO_ASSIGN(const auto others, co_await record.Scan(name, std::move(end), 1));
    if (!others.empty()) co_return Fail(ErrorCode::kTransactionExists);
    COT_CO_TRY(record.Put(key, value));
    const Status announced = co_await record.Announce();
    if (!announced) {
      const bool again = announced.error().code == ErrorCode::kContended;
      const Instant next = host_.world.Now() + backoff.Next(host_.world.random());
      if (!again || next >= deadline) co_return announced;
      co_await runtime::SleepUntil(host_.world.executor(), next);
      continue;
    }
    COT_CO_TRY(co_await session.Prepare(key, record.at()));
    const Status done = co_await record.Commit();
    // If that is not known, whoever meets what it has left finds out.
    if (done || done.error().outcome == Outcome::kUnknown) session.Leave();
    co_return done;
  }
}

runtime::Task<Result<clock::HybridTime>> Transactions::CommitPrepared(std::string keyspace,
                                                                      std::string key,
                                                                      Instant deadline) {
  resilience::Backoff backoff(resilience::kConflictRetry);
  for (bool missed = false;;) {
    const auto session = SessionOf(keyspace, key, deadline);
    if (!session) co_return std::unexpected(session.error());
    const Status done = co_await (*session)->CommitPrepared(key);
    // What is missing may be there no more since another has committed it.
    const bool misses = (*session)->incomplete();
    const bool again = (*session)->must_restart() && !(misses && missed);
    missed = missed || misses;
    LetGo(*session);
    if (done) co_return (*session)->at();
    const Instant next = host_.world.Now() + backoff.Next(host_.world.random());
    if (!again || next >= deadline) co_return std::unexpected(done.error());
    co_await runtime::SleepUntil(host_.world.executor(), next);
  }
}

/// Another part of the transaction that was prepared there.
Result<std::shared_ptr<Session>> Transactions::SessionOf(const std::string& keyspace,
                                                         std::string_view key, Instant deadline) {
  const std::optional<txn::Id> id = Prepared::IdIn(key);
  if (!id) return Fail(ErrorCode::kNotFound, "nothing is prepared there");
  COT_ASSIGN(RoutesPtr routes, RoutesOf(keyspace));
  txn::Options how{.coordinator = host_.self.value, .is_second_step = true};
  COT_ASSIGN(how.not_before, NotBefore(keyspace));
  return std::make_shared<Session>(*this, keyspace, *id, std::move(routes), how, deadline);
}

namespace {
runtime::Task<Status> TakeAway(RangeTransaction* transaction, std::string key,
                               std::optional<std::string>* value) {
  COT_CO_ASSIGN(*value, co_await transaction->Get(key));
  if (!*value) co_return Fail(ErrorCode::kNotFound, "nothing is prepared there");
  co_return transaction->Remove(std::move(key));
}
}  // namespace

runtime::Task<Status> Transactions::RollBackPrepared(std::string keyspace, std::string key,
                                                     Instant deadline) {
  std::optional<std::string> value;
  const auto done = co_await Run(
      keyspace, [&](RangeTransaction& transaction) { return TakeAway(&transaction, key, &value); },
      deadline);
  if (!done) co_return std::unexpected(done.error());
  // It is over with that: whoever meets the rest ends it. But why should they.
  const auto prepared = Prepared::Parse(key, *value);
  const auto session = SessionOf(keyspace, key, deadline);
  if (!prepared || !session) co_return Ok();
  (*session)->DropPrepared(key, prepared->keys);
  LetGo(*session);
  co_return Ok();
}

void Transactions::PassPrepared(OpenTransaction* transaction, bool passes) {
  static_cast<Held*>(transaction)->session().PassPrepared(passes);
}

}  // namespace coterie::node
