#include "service/txn/session.h"

#include <algorithm>
#include <utility>

#include "base/knob.h"
#include "runtime/span.h"
#include "storage/write_stall.h"
#include "txn/fixed_time.h"
#include "txn/record_retention.h"

namespace coterie::node {

namespace {
constexpr Duration kBeatInterval = 1s;
constexpr Duration kWatcherInterval = 100ms;
constexpr Duration kAnswerWithin = 1s;    // a leader that is cut off never answers
constexpr Duration kBlockExtraTime = 2s;  // a flushed block is written as a file
constexpr Duration kLocalTimeoutMax = 16s;
constexpr std::size_t kScanBytesMax = 64u << 20;
constexpr std::size_t kScannedItemOverhead = 128;
constexpr std::size_t kPartsMax = 1000;
constexpr Knob kUndoneAtOnce("txn.undone_writes", 5000);
constexpr std::size_t kAheadMax = 100;             // keys that are locked ahead,
constexpr std::size_t kKnownBytesMax = 16u << 10;  // and the longest value of one that is kept
// What transactions leave to be done when their clients have been answered is done together.
constexpr Duration kTogether = 100ms;
// How long past its deadline a transaction waits for what has become of it.
constexpr Duration kLastWord = 300ms;
// What is left after that is met by others, and ended by them.
constexpr Duration kCleanUpFor = 10s;
constexpr Duration kCleanUpKey = 1ms;
// A scan goes on by itself over pages without a result. While it advances, it does not time out.
constexpr Duration kNextPageWithin = 10s;
// A commit may have to read again all that a large transaction has read.
constexpr Duration kCommitFlushedKey = std::chrono::microseconds(50);

bool IsEmptyPage(const txn::Reply& reply) {
  return reply.result() == txn::Reply::DONE && reply.items().empty() && !reply.next().empty();
}

/// Not a matter of who leads or who was first: the same would be answered again.
bool IsFinal(ErrorCode code) {
  return code == ErrorCode::kDiskFull || code == ErrorCode::kQuota ||
         code == ErrorCode::kTooLarge || code == ErrorCode::kClockTooFarAhead ||
         code == ErrorCode::kMalformed;
}

/// The shard has turned a write away for lack of room, before it entered the log.
bool IsRefusedForSpace(const Error& error) {
  return storage::IsWriteStalled(error) ||
         (error.outcome == Outcome::kNotApplied &&
          (error.code == ErrorCode::kDiskFull || error.code == ErrorCode::kQuota));
}
}  // namespace

Session::Session(Transactions& owner, std::string keyspace, const txn::Id& id,
                 std::shared_ptr<const txn::Routes> routes, txn::Options options, Instant deadline)
    : owner_(owner),
      keyspace_(std::move(keyspace)),
      id_(id),
      reads_the_past_(options.as_of != clock::HybridTime()),
      strict_(options.not_before != clock::HybridTime()),
      core_(id, std::move(routes), options),
      memory_(owner.host_.world, core_),
      deadline_(deadline),
      local_timeout_(kAnswerWithin),
      changed_(owner.host_.world.executor()) {
  owner_.sessions_.emplace(id_.number(), this);
}

Session::~Session() { owner_.sessions_.erase(id_.number()); }

Status Session::Usable() const {
  if (failed_ || core_.fate() != txn::Fate::kOpen) {
    return Fail(ErrorCode::kContended, "the transaction is over");
  }
  return Ok();
}

const std::optional<std::string>* Session::KnownOf(const std::string& key) {
  const auto known = known_.find(key);
  if (known == known_.end() || core_.writes().all().contains(key)) return nullptr;
  return &known->second;
}

runtime::Task<Result<std::optional<std::string>>> Session::Get(std::string key) {
  std::vector<std::string> keys(1, std::move(key));
  COT_CO_ASSIGN(auto values, co_await GetMany(std::move(keys)));
  co_return std::move(values.front());
}

runtime::Task<Result<std::vector<std::optional<std::string>>>> Session::GetMany(
    std::vector<std::string> keys) {
  if (core_.ReadsAsList(keys.size()) && keys.size() <= kPartsMax && known_.empty()) {
    COT_CO_TRY(Usable());
    if (needs_snapshot()) COT_CO_TRY(co_await FixSnapshotBefore(keys.front()));
    runtime::Waits* const waits = co_await runtime::CurrentWaits();
    const runtime::Span traced(owner_.host_.world.executor(), waits, "txn read");
    core_.ReadKeys(std::move(keys), owner_.Tick());
    COT_CO_TRY(co_await Drive());
    co_return core_.TakeValues();
  }
  std::vector<std::optional<std::string>> values(keys.size());
  std::vector<ScanPart> parts;
  std::vector<std::size_t> places;  // of their values
  for (std::size_t n = 0; n < keys.size(); ++n) {
    if (const std::optional<std::string>* const known = KnownOf(keys[n])) {
      values[n] = *known;
      continue;
    }
    std::string end = keys[n] + '\0';
    parts.push_back({.begin = std::move(keys[n]), .end = std::move(end), .limit = 1});
    places.push_back(n);
  }
  COT_CO_ASSIGN(std::vector<ScanPage> pages, co_await ScanMany(std::move(parts)));
  for (std::size_t n = 0; n < pages.size(); ++n) {
    if (pages[n].items.empty()) continue;
    values[places[n]] = std::move(*pages[n].items.front().mutable_value());
  }
  co_return values;
}

runtime::Task<Result<std::vector<ScanPage>>> Session::ScanMany(std::vector<ScanPart> parts) {
  COT_CO_TRY(Usable());
  if (parts.size() > kPartsMax) {
    co_return Fail(ErrorCode::kTooManyOperations,
                   "A scan may have at most " + std::to_string(kPartsMax) + " ranges.");
  }
  if (parts.empty()) co_return std::vector<ScanPage>();
  if (needs_snapshot()) COT_CO_TRY(co_await FixSnapshotBefore(parts.front().begin));
  runtime::Waits* const waits = co_await runtime::CurrentWaits();
  const runtime::Span traced(owner_.host_.world.executor(), waits, "txn read");
  core_.Read(std::move(parts), owner_.Tick());
  COT_CO_TRY(co_await Drive());
  co_return core_.TakePages();
}

runtime::Task<Result<bool>> Session::SameSince(std::vector<txn::Span> spans,
                                               clock::HybridTime since) {
  COT_CO_TRY(Usable());
  core_.Compare(spans, since);
  COT_CO_TRY(co_await Drive());
  co_return core_.same();
}

runtime::Task<Result<ScanPage>> Session::ScanSome(ScanPart part) {
  std::vector<ScanPart> parts(1, std::move(part));
  COT_CO_ASSIGN(std::vector<ScanPage> pages, co_await ScanMany(std::move(parts)));
  co_return std::move(pages.front());
}

std::vector<std::string> Session::BordersIn(const std::string& begin,
                                            const std::string& end) const {
  std::vector<std::string> borders;
  for (std::string at = core_.routes().EndOf(begin); txn::FirstEnd(at, end) != end;
       at = core_.routes().EndOf(at)) {
    borders.push_back(at);
  }
  return borders;
}

runtime::Task<Result<std::vector<txn::Item>>> Session::Scan(std::string begin, std::string end,
                                                            std::uint32_t limit) {
  std::vector<txn::Item> all;
  std::size_t bytes = 0;
  runtime::Reservation collected(memory_.account());
  for (ScanPart part{.begin = std::move(begin), .end = std::move(end), .limit = limit};;) {
    COT_CO_ASSIGN(ScanPage page, co_await ScanSome(part));
    for (txn::Item& item : page.items) {
      bytes += item.key().size() + item.value().size();
      all.push_back(std::move(item));
    }
    if (page.next.empty() || (limit > 0 && all.size() >= limit)) co_return all;
    if (bytes > kScanBytesMax) {
      co_return Fail(ErrorCode::kTooLarge, "The scan exceeds " + std::to_string(kScanBytesMax) +
                                               " bytes; read the range in pages.");
    }
    const std::size_t held = bytes + (all.size() * kScannedItemOverhead);
    COT_CO_TRY(co_await collected.Grow(held - collected.bytes(), deadline_));
    part.begin = std::move(page.next);
    if (limit > 0) part.limit = limit - static_cast<std::uint32_t>(all.size());
  }
}

void Session::Detach() {
  watcher_ = nullptr;
  early_pages_.clear();
  memory_.Detach();
}

void Session::Step(std::uint64_t call, const txn::Reply& reply) {
  keys_skipped_ += reply.skipped();
  owner_.counters_.CountSkipped(reply);
  if (!reply.items().empty() && core_.RequestOf(call) != nullptr && core_.may_end() &&
      !core_.deciding()) {
    if (Status room = memory_.ReserveReply(reply); !room) {
      out_of_memory_ = std::move(room.error());
      return core_.Abandon();
    }
  }
  core_.Step(call, reply);
}

Status Session::Put(std::string key, std::string value) {
  COT_TRY(Usable());
  COT_TRY(memory_.ReserveWrite(key.size() + value.size()));
  if (written_.size() < kAheadMax) written_.push_back(key);
  return core_.Put(std::move(key), std::move(value));
}

Status Session::PutIfAbsent(std::string key, std::string value) {
  COT_TRY(Usable());
  if (!CanPutIfAbsent())
    return Fail(ErrorCode::kUnimplemented, "a conditional write after a flush");
  COT_TRY(memory_.ReserveWrite(key.size() + value.size()));
  return core_.PutIfAbsent(std::move(key), std::move(value));
}

Status Session::RemoveRow(std::string key, txn::Departure::Kind kind,
                          std::string_view destination) {
  COT_TRY(Usable());
  COT_TRY(memory_.ReserveWrite(key.size() + destination.size()));
  return core_.RemoveRow(std::move(key), kind, destination);
}

Status Session::Remove(std::string key) {
  COT_TRY(Usable());
  COT_TRY(memory_.ReserveWrite(key.size()));
  if (written_.size() < kAheadMax) written_.push_back(key);
  return core_.Remove(std::move(key));
}

runtime::Task<Result<std::vector<Session::Locked>>> Session::Lock(std::vector<std::string> keys,
                                                                  txn::LockMode mode,
                                                                  txn::IfLocked if_locked) {
  COT_CO_TRY(Usable());
  if (needs_snapshot() && !keys.empty()) COT_CO_TRY(co_await FixSnapshotBefore(keys.front()));
  COT_CO_TRY(memory_.ReserveLocks(keys));
  COT_CO_TRY(core_.Lock(std::move(keys), mode, if_locked));
  runtime::Waits* const waits = co_await runtime::CurrentWaits();
  const runtime::Span traced(owner_.host_.world.executor(), waits, "txn lock");
  COT_CO_TRY(co_await Drive());
  auto taken = core_.TakeLocked();
  // Only a change since the snapshot refuses a request that waits or skips.
  if (!taken && if_locked != txn::IfLocked::kFail) co_return Fail(ErrorCode::kContended);
  if (!taken) co_return Fail(ErrorCode::kLocked);
  co_return std::move(*taken);
}

runtime::Task<Status> Session::ConfirmLocks() {
  if (!core_.has_unconfirmed_locks() || core_.fate() == txn::Fate::kCommitted) co_return Ok();
  COT_CO_TRY(Usable());
  core_.ConfirmLocks();
  co_return co_await Drive();
}

runtime::Task<Status> Session::LockAhead(std::vector<std::string> keys) {
  if (keys.empty()) co_return Ok();
  COT_CO_ASSIGN(std::vector<Locked> locked,
                co_await Lock(std::move(keys), txn::LockMode::kExclusive, txn::IfLocked::kWait));
  for (Locked& one : locked) {
    if (one.value && one.value->size() > kKnownBytesMax) continue;
    known_.emplace(std::move(one.key), std::move(one.value));
  }
  co_return Ok();
}

void Session::BeginStatement() {
  early_pages_.clear();
  if (Usable()) core_.BeginStatement();
}

runtime::Task<Result<std::uint64_t>> Session::WriterOf(std::string key, std::uint64_t from) {
  COT_CO_TRY(Usable());
  if (const std::optional<std::uint64_t> known = core_.KnownWriterOf(key, from)) co_return *known;
  core_.FindWriter(key, from);
  COT_CO_TRY(co_await Drive());
  co_return core_.found_writer();
}

runtime::Task<Status> Session::AdvanceTo(clock::HybridTime at) {
  COT_CO_TRY(Usable());
  // The leaders that it reads from must hear of that time, or their successors would not know it.
  COT_CO_TRY(owner_.clock_.Observe(at, owner_.host_.world.WallNow()));
  core_.AdvanceTo(at);
  co_return co_await Drive();
}

runtime::Task<Status> Session::RollBackTo(Savepoint savepoint) {
  COT_CO_TRY(Usable());
  // The commit will not check the locks that are released here.
  if (core_.has_unconfirmed_locks()) {
    core_.ConfirmLocks();
    COT_CO_TRY(co_await Drive(/*watched=*/false));
  }
  while (!core_.GoBackSome(savepoint, kUndoneAtOnce.value())) {
    co_await runtime::Yield(owner_.host_.world.executor());
    COT_CO_TRY(Usable());
  }
  if (core_.streams()) {
    deadline_ += static_cast<std::int64_t>(core_.flushed_keys()) * kCommitFlushedKey;
    core_.UndoFlushed(savepoint);
    COT_CO_TRY(co_await Drive());
    core_.UndoSpanDeletions(savepoint);
    COT_CO_TRY(co_await Drive());
  }
  for (bool done = false, answered = true; !done;) {
    done = core_.UnlockSome(savepoint);
    COT_CO_TRY(co_await Drive());
    if (answered && core_.is_unlocking()) answered = co_await AwaitUnlocks();
    COT_CO_TRY(Usable());
  }
  co_return Ok();
}

runtime::Task<Status> Session::Commit() {
  COT_CO_TRY(Usable());
  deadline_ += static_cast<std::int64_t>(core_.flushed_keys()) * kCommitFlushedKey;
  runtime::Waits* const waits = co_await runtime::CurrentWaits();
  const runtime::Span traced(owner_.host_.world.executor(), waits, "txn commit");
  core_.Commit(owner_.Tick());
  if (!core_.finished() && !beats_) scope_.Spawn(BeatLoop());
  co_return co_await Decided();
}

runtime::Task<Status> Session::Decided() {
  const Instant trusted_until = owner_.host_.world.BootNow() + txn::kRecordRetention / 2;
  Status done = co_await Drive();
  if (core_.fate() == txn::Fate::kRestart && owner_.host_.world.BootNow() > trusted_until) {
    failed_ = true;
    co_return FailUnknown(ErrorCode::kTimedOut, "the record of the commit may have been removed");
  }
  if (core_.unsettled()) scope_.Spawn(SettleSoon());
  if (commit_round_ != 0 && done) co_await AwaitCommitRound();
  if (strict_ && done && core_.fate() == txn::Fate::kCommitted) co_await owner_.WaitOut(core_.at());
  if (done && core_.fate() == txn::Fate::kUnknown) {
    co_return FailUnknown(ErrorCode::kTimedOut, "the shard's leader did not answer");
  }
  co_return done;
}

runtime::Task<Status> Session::Drive(bool watched) {
  const Instant began = owner_.host_.world.Now();
  trace_ = runtime::TraceContextOf(co_await runtime::CurrentWaits());
  Dispatch();
  const auto fail = [this](Outcome outcome) {
    // What a shard has answered since is not why.
    const bool lately = owner_.host_.world.Now() <= failed_at_ + 2 * local_timeout_;
    Error why{ErrorCode::kTimedOut, Outcome::kNotApplied, "others had its keys until then"};
    if (last_error_ && lately) why = *last_error_;
    why.outcome = outcome;
    failed_ = true;
    trace_ = {};
    return std::unexpected(std::move(why));
  };
  bool ending = false;  // and waits for what becomes of it
  for (Instant until = deadline_; core_.busy() && core_.fate() == txn::Fate::kOpen;) {
    const bool polls = watched && watcher_ != nullptr && !ending;
    const Instant wake =
        polls ? std::min(until, owner_.host_.world.Now() + kWatcherInterval) : until;
    const bool woken = co_await changed_.WaitUntil(wake);
    const bool notified = woken || wake < until;
    if (polls) PollWatcher(began);
    const bool hopeless = !ending && last_error_ && IsFinal(last_error_->code) && core_.may_end();
    if (!ending) until = std::max(until, deadline_);
    if (notified && !hopeless) continue;
    if (ending || !core_.deciding() || !core_.may_end()) {
      const Outcome outcome = core_.deciding() ? Outcome::kUnknown : Outcome::kNotApplied;
      core_.Abandon();  // an answer that still comes must not have it commit
      Dispatch();
      co_return fail(outcome);
    }
    ending = true;
    until = std::max(deadline_, owner_.host_.world.Now() + kLastWord);
    core_.Abandon();
    Dispatch();
  }
  trace_ = {};
  memory_.Settle();
  if (std::optional<Error> why = std::exchange(interrupted_, std::nullopt);
      why && (core_.fate() == txn::Fate::kOpen || core_.fate() == txn::Fate::kRestart)) {
    co_return std::unexpected(std::move(*why));
  }
  if (core_.fate() != txn::Fate::kRestart) co_return Ok();
  if (out_of_memory_) {
    failed_ = true;
    co_return std::unexpected(*out_of_memory_);
  }
  const bool stalled = last_error_ && IsRefusedForSpace(*last_error_) &&
                       owner_.host_.world.Now() <= failed_at_ + kAnswerWithin;
  if (ending || stalled) co_return fail(Outcome::kNotApplied);
  if (reads_the_past_) co_return Fail(ErrorCode::kBeforeHistory);
  if (core_.fixed_time() != nullptr && core_.fixed_time()->covers)
    co_return Fail(ErrorCode::kContended, "The snapshot was taken without some shards.");
  co_return Fail(ErrorCode::kContended);
}

void Session::Dispatch() {
  std::map<ShardId, std::vector<txn::Transaction::Call>> together;
  for (txn::Transaction::Call& call : core_.TakeCalls()) {
    const txn::Request& request = call.request;
    const bool reads = request.has_read() || request.has_refresh() || request.has_check();
    AnnounceCommitTime(request);
    if (call.read_ahead) {
      scope_.Spawn(runtime::Traced(trace_, DeliverEarly(std::move(call))));
    } else if (reads) {
      together[call.shard].push_back(std::move(call));
    } else {
      scope_.Spawn(runtime::Traced(trace_, Deliver(std::move(call))));
    }
  }
  for (auto& [shard, calls] : together) {
    scope_.Spawn(runtime::Traced(trace_, calls.size() == 1 ? Deliver(std::move(calls.front()))
                                                           : DeliverTogether(std::move(calls))));
  }
}

void Session::MarkIfReclaiming(txn::Request& request) const {
  if (reclaiming_.empty() || request.write().mutations().empty()) return;
  const auto allowed = [this](const txn::Mutation& mutation) {
    return mutation.removed() || std::ranges::any_of(reclaiming_, [&](const std::string& prefix) {
             return mutation.key().starts_with(prefix);
           });
  };
  if (std::ranges::all_of(request.write().mutations(), allowed))
    request.mutable_write()->set_reclaims(true);
}

bool Session::IsLedHere(std::optional<ShardId> shard) const {
  return shard && owner_.host_.shards.LeaderOf(*shard, Method::kRange).node == owner_.host_.self;
}

Instant Session::AttemptDeadline(std::optional<ShardId> shard) const {
  const bool slow = local_timeout_ > kAnswerWithin && IsLedHere(shard);
  return owner_.host_.world.Now() + (slow ? local_timeout_ : kAnswerWithin);
}

// A request within the node is late, never lost. Retries with the same timeout would only add to
// the work of a slow reactor or disk, and none might succeed.
void Session::NoteFailure(std::optional<ShardId> shard, const Error& error, Instant sent) {
  last_error_ = error;
  failed_at_ = owner_.host_.world.Now();
  if (error.code == ErrorCode::kTimedOut && IsLedHere(shard))
    local_timeout_ = std::clamp(2 * (failed_at_ - sent), local_timeout_, kLocalTimeoutMax);
}

runtime::Task<void> Session::DeliverTogether(std::vector<txn::Transaction::Call> calls) {
  runtime::World& world = owner_.host_.world;
  const ShardId shard = calls.front().shard;
  txn::Request together;
  for (auto& call : calls) *together.mutable_many()->add_requests() = std::move(call.request);
  const Instant sent = world.Now();
  const Instant until = AttemptDeadline(shard);
  const auto reply = co_await owner_.AskLeader(shard, std::move(together), until);
  const bool gone = owner_.host_.control.map()->FindShard(shard) == nullptr;
  if (reply) backoff_.Reset();
  if (!reply && !gone) {
    NoteFailure(shard, reply.error(), sent);
    co_await runtime::Sleep(world.executor(), backoff_.Next());
  }
  for (std::size_t n = 0; n < calls.size(); ++n) {
    const bool answered = reply && std::cmp_less(n, reply->replies_size());
    const bool moved =
        answered && reply->replies(static_cast<int>(n)).result() == txn::Reply::MOVED;
    if (moved || (!reply && gone)) {  // alone it finds its way, if it is still wanted
      const txn::Request* const asked = core_.RequestOf(calls[n].number);
      if (asked == nullptr) continue;
      calls[n].request = *asked;
      scope_.Spawn(runtime::Traced(trace_, Deliver(std::move(calls[n]))));
    } else if (answered) {
      const txn::Reply& one = reply->replies(static_cast<int>(n));
      if (IsEmptyPage(one)) deadline_ = std::max(deadline_, world.Now() + kNextPageWithin);
      Step(calls[n].number, one);
    } else {
      core_.Lost(calls[n].number, Outcome::kNotApplied);
    }
  }
  Dispatch();
  changed_.NotifyAll();
}

// A transaction that streams resolves whole pages, and one that has aborted blocks others.
bool Session::GoesInBatch(const txn::Request& request) const {
  return (request.has_commit() || request.has_resolve() || request.has_forget()) &&
         core_.fate() == txn::Fate::kCommitted && !core_.streams();
}

runtime::Task<void> Session::Deliver(txn::Transaction::Call call) {
  runtime::World& world = owner_.host_.world;
  const std::uint64_t number = call.number;
  // A write for good is sent once: its answer is waited for as long as its client waits.
  const bool once = call.request.has_write() && call.request.write().final();
  const bool reads = call.request.has_read() || call.request.has_refresh();
  const std::optional<ShardId> shard =
      call.coordinator == 0 ? std::optional(call.shard) : std::nullopt;
  const Instant sent = world.Now();
  const bool is_block = call.request.write().has_block_span();
  const Instant until =
      once ? deadline_ : AttemptDeadline(shard) + (is_block ? kBlockExtraTime : 0s);
  MarkIfReclaiming(call.request);
  const bool routed = call.coordinator == 0 && !call.request.has_unlock();
  auto asked =
      call.coordinator != 0
          ? owner_.AskCoordinator(NodeId(call.coordinator), std::move(call.request), until)
      : call.request.has_unlock() ? owner_.Unlock(&keyspace_, core_.routes().SpanOf(call.shard),
                                                  std::move(call.request), until)
      : GoesInBatch(call.request) ? owner_.AskInBatch(call.shard, std::move(call.request))
                                  : owner_.AskLeader(call.shard, std::move(call.request), until);
  auto reply = co_await std::move(asked);
  bool replaced = false;
  // Only a request whose keys have moved needs the copy that Ask keeps.
  if (routed && owner_.HasMoved(call.shard, reply)) {
    const txn::Request* const wanted = core_.RequestOf(number);
    if (wanted != nullptr) {
      txn::Request copy = *wanted;
      MarkIfReclaiming(copy);
      // Only its cleanup may go on in a keyspace that has replaced its own, where it finds nothing.
      const auto is_running = [this] {
        return core_.fate() == txn::Fate::kOpen && !core_.deciding();
      };
      const ShardId own = core_.routes().first_shard();
      const ShardId first_shard = copy.has_write() || reads || is_running() ? own : ShardId();
      reply = co_await owner_.Ask(&keyspace_, first_shard, call.shard, std::move(copy), until);
      const auto routes = owner_.RoutesOf(keyspace_);
      replaced = !reply && reply.error().outcome == Outcome::kNotApplied && routes &&
                 (*routes)->first_shard() != own;
      if (replaced && is_running()) core_.Abandon();
    }
  }
  if (reply) {
    backoff_.Reset();
    if (reads && IsEmptyPage(*reply))
      deadline_ = std::max(deadline_, world.Now() + kNextPageWithin);
    if (call.read_ahead) ReadAheadOf(number, call.shard, *reply);
    Step(number, *reply);
  } else if (is_block && IsRefusedForSpace(reply.error()) &&
             !storage::IsWriteStalled(reply.error())) {
    // There is no room for a file, but deletions may still use the reserve.
    txn::Reply by_key;
    by_key.set_result(txn::Reply::BY_KEY);
    core_.Step(number, by_key);
  } else if (once && (replaced || IsRefusedForSpace(reply.error()))) {
    // Waiting would not help. A retry cut off by the deadline would have no known outcome.
    NoteFailure(shard, reply.error(), sent);
    txn::Reply refused;
    refused.set_result(txn::Reply::CHANGED);
    core_.Step(number, refused);
  } else {
    NoteFailure(shard, reply.error(), sent);
    co_await runtime::Sleep(world.executor(), backoff_.Next());
    core_.Lost(number, reply.error().outcome);
  }
  Dispatch();
  changed_.NotifyAll();
}

runtime::Task<void> Session::SettleSoon() {
  if (std::exchange(settling_, true)) co_return;
  runtime::World& world = owner_.host_.world;
  if (!core_.wanted()) {
    const Duration since = world.Now().time_since_epoch() % kTogether;
    co_await owner_.settle_.WaitUntil(world.Now() + kTogether - since);
  }
  core_.Settle();
  Dispatch();
  changed_.NotifyAll();
}

runtime::Task<void> Session::BeatLoop() {
  beats_ = true;
  while (!core_.finished()) {
    co_await runtime::Sleep(owner_.host_.world.executor(), kBeatInterval);
    core_.Beat();
    Dispatch();
  }
}

runtime::Task<void> Session::CleanUp() {
  core_.Abandon();
  Dispatch();
  while (core_.DropSome()) co_await runtime::Yield(owner_.host_.world.executor());
  const auto keys = static_cast<std::int64_t>(core_.writes().all().size() + core_.flushed_keys());
  const Instant until = owner_.host_.world.Now() + kCleanUpFor + keys * kCleanUpKey;
  while (!core_.finished()) {
    if (core_.unsettled()) scope_.Spawn(SettleSoon());
    const bool notified = co_await changed_.WaitUntil(until);
    if (!notified) break;
  }
}

}  // namespace coterie::node
