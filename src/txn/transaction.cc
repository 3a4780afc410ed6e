#include "txn/transaction.h"

#include <map>
#include <utility>

#include "base/assert.h"
#include "base/knob.h"
#include "txn/departures.h"
#include "txn/mutants.h"
#include "txn/two_steps.h"

namespace coterie::txn {

namespace {
constexpr Knob kDropAtOnce("txn.dropped_writes", 5000);
}  // namespace

Transaction::Transaction(Id id, std::shared_ptr<const Routes> routes, Options options)
    : id_(std::move(id)),
      held_routes_(std::move(routes)),
      routes_(*held_routes_),
      options_(options),
      at_(std::max(options.as_of, options.not_before).value) {
  *owner_.mutable_id() = id_;
  owner_.set_coordinator(options.coordinator);
  if (!options.is_second_step) lock_epoch_ = 1;
}

Status Transaction::Put(std::string key, std::string value) {
  COT_ASSERT(stage_ == Stage::kOpen);
  if (options_.as_of.value != 0) return Fail(ErrorCode::kInvalidArgument, "it reads the past");
  const std::uint64_t since = SinceOf(key);
  return writes_.Set(std::move(key),
                     {.bytes = std::move(value), .since = since, .writer = writer_});
}

Status Transaction::Remove(std::string key) {
  COT_ASSERT(stage_ == Stage::kOpen);
  if (options_.as_of.value != 0) return Fail(ErrorCode::kInvalidArgument, "it reads the past");
  const std::uint64_t since = SinceOf(key);
  return writes_.Set(std::move(key),
                     {.bytes = {}, .removed = true, .since = since, .writer = writer_});
}

Status Transaction::RemoveRow(std::string key, Departure::Kind kind, std::string_view destination) {
  COT_ASSERT(stage_ == Stage::kOpen);
  if (options_.as_of.value != 0) return Fail(ErrorCode::kInvalidArgument, "it reads the past");
  Writes::Value removal{.bytes = {}, .removed = true, .since = SinceOf(key), .writer = writer_};
  removal.departures = EncodeDeparture(kind, writes_.number(), destination);
  COT_TRY(writes_.Set(std::move(key), std::move(removal)));
  // The numbers tell whether a departure from the destination came before this arrival or after it.
  if (kind == Departure::MOVED) writes_.AdvanceNumber();
  return Ok();
}

Status Transaction::PutIfAbsent(std::string key, std::string value) {
  COT_ASSERT(stage_ == Stage::kOpen && !streams());
  if (options_.as_of.value != 0) return Fail(ErrorCode::kInvalidArgument, "it reads the past");
  existing_key_.clear();
  const auto own = writes_.all().find(key);
  if (own == writes_.all().end()) {
    return writes_.Set(std::move(key),
                       {.bytes = std::move(value), .if_absent = true, .writer = writer_});
  }
  if (own->second.removed) return Put(std::move(key), std::move(value));
  existing_key_ = std::move(key);
  return Fail(ErrorCode::kContended, "the transaction has put the key already");
}

void Transaction::Beat() {
  if (!placed_ || stage_ == Stage::kOver || IsPrepared(owner_)) return;
  Job job{.shard = routes_.ShardOf(owner_.anchor())};
  *job.request.mutable_beat()->mutable_owner() = owner_;
  Send(std::move(job));
}

bool Transaction::may_end() const {
  return stage_ != Stage::kFinal && stage_ != Stage::kRecording && stage_ != Stage::kRetracting &&
         stage_ != Stage::kDeciding && stage_ != Stage::kOver;
}

bool Transaction::deciding() const {
  return stage_ != Stage::kOver && (!may_end() || (placed_ && staged_at_ != 0));
}

void Transaction::Abandon() {
  if (may_end()) End(Fate::kRestart);
}

std::vector<Transaction::Call> Transaction::TakeCalls() { return std::exchange(calls_, {}); }

void Transaction::Send(Job job) {
  const std::uint64_t number = next_call_++;
  calls_.push_back({number, job.shard, job.coordinator, job.request, job.read_ahead});
  jobs_.emplace(number, std::move(job));
}

void Transaction::Need(Job job) {
  ++needed_;
  Send(std::move(job));
}

void Transaction::Step(std::uint64_t call, const Reply& reply) {
  auto found = jobs_.extract(call);
  if (found.empty()) return;  // of something that it has given up
  Job job = std::move(found.mapped());
  const Request::AskCase ask = job.request.ask_case();
  if (ask == Request::kPush && streams() && !job.then) return;  // it has aborted itself
  if (ask == Request::kPush && stage_ == Stage::kDeciding && !job.then) return OnBecame(reply);
  if (ask == Request::kPush && !job.then) return OnRetracted(std::move(job), reply);
  if (ask == Request::kPush || (ask == Request::kCommit && job.then)) {
    return OnPushed(std::move(job), reply);
  }
  if (ask == Request::kProve && !job.doubt) return OnFound(reply);
  if (ask == Request::kProve) return OnProved(std::move(job), reply);
  if (ask == Request::kResolve) return OnResolved(std::move(job), reply);
  if (ask == Request::kWaits) return OnTold(std::move(job), reply);
  if (ask == Request::kUnlock && job.then) return Send(std::move(*job.then));
  if (ask == Request::kUnlock) {
    if (job.request.unlock().epoch() != 0) return;  // no stage waits for it
    if (stage_ != Stage::kFlushing) return;
    --needed_;
    return FlushSome();
  }
  if (reply.result() == Reply::BLOCKED) return Unblock(std::move(job), reply);
  job.blocker.reset();
  job.shown.reset();
  if (job.request.write().has_block_span() || job.request.check().flushed())
    return OnBlockReply(std::move(job), reply);
  if (job.prepared) return OnAnchor(std::move(job), reply);
  if (stage_ == Stage::kDeletingSpans && (ask == Request::kDeleteSpan || ask == Request::kRefresh))
    return OnSpanDeletionReply(std::move(job), reply);
  switch (ask) {
    case Request::kRead:
      return OnRead(job, reply);
    case Request::kLock:
      return OnLocked(reply);
    case Request::kCheck:
      return OnChecked(reply);
    case Request::kRefresh:
      return OnRefreshed(std::move(job), reply);
    case Request::kWrite:
      return OnWritten(std::move(job), reply);
    case Request::kCommit:
      return OnRecorded(job, reply);
    case Request::kBeat:
      if (job.request.beat().seals() && reply.state() == PENDING) return OnSealed(reply);
      // Recording, the record's own answer counts.
      if (reply.state() != ABORTED || stage_ == Stage::kRecording || stage_ == Stage::kOver) return;
      staged_at_ = 0;
      return End(Fate::kRestart);
    default:
      return;
  }
}

// Everything may be asked twice but a write for good: its first try may have been the one.
void Transaction::Lost(std::uint64_t call, Outcome outcome) {
  auto found = jobs_.extract(call);
  if (found.empty()) return;
  Job job = std::move(found.mapped());
  if (job.request.has_beat() && !job.request.beat().seals()) return;
  const bool once = job.request.has_write() && job.request.write().final();
  if (once && outcome == Outcome::kUnknown) return End(Fate::kUnknown);
  Send(std::move(job));
}

void Transaction::End(Fate fate) {
  const bool staged = placed_ && staged_at_ != 0 && !COT_TXN_MUTANT(kLeaveStaged);
  if (fate == Fate::kRestart && staged) return Retract();
  if (stage_ == Stage::kLocking && !options_.is_second_step) ++lock_epoch_;
  fate_ = fate;
  stage_ = Stage::kOver;
  jobs_.clear();
  calls_.clear();
  needed_ = 0;
  UnlockAll();
  if (streams()) {
    EndStream();
  } else if (!placed_ || fate == Fate::kPrepared) {
    (void)DropSome();
  } else if (fate == Fate::kCommitted) {
    unsettled_ = true;
  } else {
    ResolveSome();
  }
}

void Transaction::UnlockAll() {
  const bool announces = fate_ == Fate::kCommitted && placed_ && !streams() && !IsPrepared(owner_);
  std::map<ShardId, Job> unlocks;
  for (const ShardId shard : std::exchange(lock_shards_, {})) unlocks.try_emplace(shard);
  // Where it holds no lock, the message is worth sending only if intents are being waited for.
  if (announces && wanted_ && staged_at_ != 0) {
    for (const auto& [key, value] : writes_.all()) {
      if (Keeps(key)) continue;
      unlocks[routes_.ShardOf(key)].request.mutable_unlock()->add_written(key);
    }
  }
  for (auto& [shard, job] : unlocks) {
    job.shard = shard;
    Unlock& unlock = *job.request.mutable_unlock();
    *unlock.mutable_id() = id_;
    if (lock_epoch_ > 1) unlock.set_epoch(lock_epoch_);
    if (announces) unlock.set_committed_at(commit_at_);
    Send(std::move(job));
  }
}

bool Transaction::DropSome() {
  if (stage_ != Stage::kOver || (placed_ && !streams() && fate_ != Fate::kPrepared)) return false;
  writes_.DropFirst(kDropAtOnce.value());
  return !writes_.empty();
}

}  // namespace coterie::txn
