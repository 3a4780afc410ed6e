#include "node/shards/range_group.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "model/ranges/prefetch.h"
#include "node/host/node_clock.h"
#include "node/kind/feeds.h"
#include "node/ordered/forward.h"
#include "node/ordered/proposals.h"
#include "node/shards/parallel_scan.h"
#include "runtime/lane.h"
#include "storage/nonblocking_read.h"
#include "storage/write_stall.h"
#include "txn/departures.h"
#include "txn/only_values.h"
#include "txn/parts.h"

namespace coterie::node {

using Do = ranges::Gate::Decision::Do;

namespace {
// An intent that stays longer than a commit takes may be of somebody who is gone, or who waits,
// too.
constexpr Duration kPatience = 50ms;
// A lock may be held for as long as somebody thinks; who waits asks now and then for whom.
constexpr Duration kLockPatience = 200ms;
// Longer than a leader that cannot commit stays one.
constexpr Duration kSettledAfter = std::chrono::hours(24);

constexpr Duration kHurryWithin = 100ms;
// Of the answers to what is asked together.
constexpr std::size_t kManyBytesMax = 1u << 20;
// For so long after somebody has waited for an intent, all are to become values soon.
constexpr Duration kWantedFor = 1s;

bool Reads(const txn::Request& request) {
  return request.has_read() || request.has_refresh() || request.has_lock() || request.has_check() ||
         request.has_prove() || request.has_close();
}

bool IsLongScan(const txn::Request& request) { return request.read().limit() == txn::kOnlyValues; }

/// Whether a quorum must confirm the leader before it answers.
bool NeedsBarrier(const txn::Request& request) {
  return Reads(request) && !request.lock().unconfirmed();
}

/// One barrier covers all such pages of a scan: they read at one time and with one uncertainty
/// limit, they ignore the reader's intents, and their locks may be lost anyway.
bool IsLaterLockedPage(const txn::Read& read) {
  return read.has_lock() && read.seen() != 0 && !read.own();
}

/// Whether it needs the state and the locks that earlier leaders have left.
bool NeedsCatchUp(const txn::Request& request) {
  return request.has_write() || request.has_unlock() || request.has_lock() ||
         request.has_ingest() || request.has_delete_span() || request.has_absorb();
}

/// When what it reads was, or is to stay, so.
clock::HybridTime TimeOf(const txn::Request& request) {
  return clock::HybridTime(
      std::max({request.read().at(), request.refresh().upto(), request.lock().at(),
                request.check().at(), request.prove().at(), request.close().at()}));
}

/// The number of the transaction that reads, locks or writes; 0 for other requests.
std::uint64_t TransactionOf(const txn::Request& request) {
  if (request.has_read()) return request.read().id().number();
  return (request.has_lock() ? request.lock().owner() : request.write().owner()).id().number();
}

Duration LockPatienceOf(const txn::Request& request) {
  const Duration wanted = std::chrono::milliseconds(request.lock().report_ms());
  return wanted == Duration::zero() ? kLockPatience : std::min(wanted, kLockPatience);
}

/// The clocks of a log's commands ascend.
clock::HybridTime LastClockIn(const storage::WalShard& log) {
  txn::Request command;
  for (auto entry = log.entries.rbegin(); entry != log.entries.rend(); ++entry) {
    const auto split = Split(entry->payload);
    if (entry->kind != std::to_underlying(raft::EntryKind::kCommand) || !split) continue;
    if (command.ParseFromArray(split->command.data(), static_cast<int>(split->command.size())) &&
        command.clock() != 0) {
      return clock::HybridTime(command.clock());
    }
  }
  return {};
}

void WakeWaiters(ranges::LockTable& locks, const std::vector<std::string>& keys) {
  for (const std::string& key : keys) locks.Release(key);
}
}  // namespace

RangeGroup::RangeGroup(const GroupHost& host, ShardId shard, RangeStart among)
    : host_(host),
      world_(host.world),
      shard_(shard),
      among_(std::move(among)),
      clock_(*among_.clock),
      store_(host.config.apply_records_max, among_.begin, among_.end, host.key_cache),
      gate_(store_),
      locks_(world_.executor(),
             [this](const std::string& key, const ranges::LockTable::Claim& claim) {
               return gate_.IsTurnOf(key, claim.who, claim.mode, clock_.last(), claim.queue);
             }),
      settled_(world_.executor()) {
  store_.CacheBlocksIn(host.packed);
  store_.OnReleased([this](const std::string& key) { locks_.Release(key); });
  store_.OnConcluded([this] { locks_.ReleaseAll(); });  // a run's keys are not released one by one
  // The coordinator fills its next block while this one is written as a file.
  store_.OnIngestAccepted([this](Term term, std::uint64_t clock, txn::Reply reply) {
    const auto block = blocks_.find({term, clock});
    if (block != blocks_.end()) block->second->reply.Set(std::move(reply));
  });
  store_.SetNeighbours({.new_engine = among_.new_engine,
                        .complete = CompleteRightSide,
                        .moved = [this](const txn::Request& command) { OnMoved(command); }});
}

runtime::Task<Result<std::unique_ptr<RangeGroup>>> RangeGroup::Open(
    const GroupHost* host, ShardId shard, std::unique_ptr<storage::EngineHome> home,
    storage::WalShard recovered, GroupStart start, RangeStart among) {
  start.clock = among.clock;
  host->clock->NoteLogged(LastClockIn(recovered));
  std::unique_ptr<RangeGroup> opened(new RangeGroup(*host, shard, std::move(among)));
  COT_CO_ASSIGN(opened->group_,
                co_await RaftGroup::Open(host, shard, &opened->store_, std::move(home),
                                         std::move(recovered), std::move(start)));
  host->clock->NoteLogged(opened->store_.latest());
  co_return std::move(opened);
}

void RangeGroup::Start() {
  replica().SetPrefetch(
      [this](std::string_view command) { ranges::PrefetchCommand(store_, command); });
  group_->Start();
  host_.transport.OnShardCall(shard_, Method::kRange,
                              [this](NodeId from, std::string body, Instant deadline) {
                                return OnAsk(from, std::move(body), deadline);
                              });
  host_.transport.OnShardCall(shard_, Method::kRangeChanges,
                              [this](NodeId, std::string body, Instant deadline) {
                                return OnChanges(std::move(body), deadline);
                              });
  const std::string subject = fmt::format("range shard {}", shard_.value);
  scope_.Spawn(runtime::RunJob(&world_, {.kind = runtime::JobKind::kPurge, .subject = subject},
                               [this] { return PurgeStep(); }));
  scope_.Spawn(runtime::RunJob(&world_,
                               {.kind = runtime::JobKind::kIntentResolution, .subject = subject},
                               [this] { return IntentStep(); }));
  scope_.Spawn(KeepLoop());
  StartConversion();
}

void RangeGroup::Stop() {
  stopped_ = true;
  scope_.Cancel();
  converting_.file.reset();
  group_->Stop();
  replica().applied_changed().NotifyAll();
  settled_.NotifyAll();
  locks_.ReleaseAll();
}

runtime::Task<Result<std::string>> RangeGroup::OnAsk(NodeId from, std::string body,
                                                     Instant deadline) {
  txn::Request request;
  if (!request.ParseFromString(body)) co_return Fail(ErrorCode::kMalformed, "range request");
  COT_CO_ASSIGN(const txn::Reply reply, co_await Serve(from, std::move(request), deadline));
  co_return reply.SerializeAsString();
}

runtime::Task<Result<txn::Reply>> RangeGroup::Ask(txn::Request request, Instant deadline) {
  return Serve(host_.self, std::move(request), deadline);
}

// This is no coroutine, because each frame on a request's way moves its reply twice.
runtime::Task<Result<txn::Reply>> RangeGroup::Serve(NodeId from, txn::Request&& request,
                                                    Instant deadline) {
  // However far ahead: the coordinator may have that time from what another shard has stored.
  if (auto seen = clock_.Observe(clock::HybridTime(request.clock()), world_.WallNow()); !seen)
    return runtime::Ready<txn::Reply>(std::unexpected(std::move(seen.error())));
  if (IsPast(request)) return ReadPast(std::move(request), deadline);
  const ReplicaStatus status = replica().status();
  if (!status.leading)
    return ForwardToLeader<txn::Reply>(&replica(), Method::kRange, std::move(request), deadline);
  load_.NoteOrigin(from);
  const bool governs = request.has_split() || request.has_freeze() || request.has_page() ||
                       request.has_lead() || request.has_halve() || request.has_measure();
  if (governs) return Stamped(Govern(std::move(request), status.term, deadline));
  if (request.has_many()) return Stamped(LeadMany(std::move(request), status.term, deadline));
  return Lead(std::move(request), status.term, deadline);
}

void RangeGroup::Stamp(txn::Reply& reply) {
  reply.set_clock(Tick().value);
  reply.set_leader(host_.self.value);
}

runtime::Task<Result<txn::Reply>> RangeGroup::Stamped(runtime::Task<Result<txn::Reply>> answer) {
  auto reply = co_await std::move(answer);
  if (reply) Stamp(*reply);
  co_return reply;
}

clock::HybridTime RangeGroup::Tick() {
  const WallInterval wall = world_.WallNow();
  (void)clock_.Observe(std::max(store_.latest(), host_.clock->announced()), wall);  // any drift
  const Instant boot = world_.BootNow();
  return clock_.Next(source_.Read(boot, wall, world_.date().Now(boot, wall), clock_.last()));
}

// Whoever elected it had heard of every time at which a leader before was confirmed, and read; so
// has its own clock [model/ranges, "A new leader"].
bool RangeGroup::Leads(Term term) {
  const ReplicaStatus status = replica().status();
  if (!status.leading || status.term != term) return false;
  if (gate_term_ != term) {
    gate_term_ = term;
    gate_.Lead(Tick());
    settled_.NotifyAll();
  }
  return true;
}

runtime::Task<Status> RangeGroup::CatchUp(Term term, Instant deadline) {
  COT_CO_TRY(co_await replica().ReadBarrier(deadline));
  if (Leads(term) && std::exchange(caught_up_, term) != term) InheritLocks(term);
  co_return Ok();
}

runtime::Task<Result<txn::Reply>> RangeGroup::Lead(txn::Request request, Term term,
                                                   Instant deadline) {
  // Before the gate decides, so that readers need not wait for a delayed write. What ends a
  // transaction is not delayed.
  if ((request.has_write() || request.has_ingest()) && storage::WritersMustWait(world_)) {
    COT_CO_TRY(co_await storage::AwaitWritable(world_, deadline));
  }
  const Instant came = world_.Now();
  if (request.refresh().purpose() == txn::Refresh::LIST) {
    swept_by_ = request.refresh().id().number();
    swept_at_ = came;
  }
  if (!request.has_unlock() && !request.has_batch() &&
      request.refresh().purpose() != txn::Refresh::ADVANCE) {
    load_.Note(txn::FirstKeyOf(request), request.has_write(), came);
    load_.NoteList(request.read().list(), came);
  }
  if (request.has_read() && request.read().at() == 0) request.mutable_read()->set_at(Tick().value);
  // The barrier tells a quorum that this time is over, before anything is read at it.
  if (const clock::HybridTime at = TimeOf(request); at > clock_.last())
    (void)clock_.Observe(at, world_.WallNow());
  // A block may be acknowledged but not applied. For the next one, the gate knows its span.
  const bool lags = caught_up_ != term || (!blocks_.empty() && !request.write().has_block_span());
  const LockingScan scan{term, request.read().id().number(), request.read().at()};
  if (IsLaterLockedPage(request.read()) && scan == confirmed_scan_) {
    co_await runtime::Yield(world_.executor());
  } else if (NeedsBarrier(request) || (lags && NeedsCatchUp(request))) {
    COT_CO_TRY(co_await CatchUp(term, deadline));
    if (IsLaterLockedPage(request.read())) confirmed_scan_ = scan;
  }
  const bool unconfirmed = request.lock().unconfirmed();
  auto answer = IsLongScan(request) ? AnswerScan(std::move(request), term, came, deadline)
                                    : Answer(std::move(request), term, came, deadline);
  auto reply = co_await std::move(answer);
  // These are reads that neither a log entry nor a commit confirms. A later leader may have changed
  // the key.
  if (reply && (reply->result() == txn::Reply::EXISTS ||
                (unconfirmed && (!reply->departures().empty() ||
                                 std::ranges::any_of(reply->items(), &txn::Item::unlocked))))) {
    COT_CO_TRY(co_await CatchUp(term, deadline));
    if (!Leads(term)) co_return Fail(ErrorCode::kNotLeader);
  }
  if (reply) Stamp(*reply);
  co_return reply;
}

bool RangeGroup::PutOff(const txn::Request& one, std::size_t bytes, txn::Reply& all) {
  const txn::Read& read = one.read();
  if (bytes < kManyBytesMax || read.span().begin().empty() || read.reverse()) return false;
  txn::Reply& later = *all.add_replies();  // where it begins it is to go on
  later.set_at(read.at());
  later.set_next(read.span().begin());
  return true;
}

// A program may work for some milliseconds, however little it sends.
bool RangeGroup::YieldsBefore(const txn::Request& one, const txn::Reply& all) {
  if (!one.read().program().empty()) return all.replies_size() > 0;
  return all.replies_size() % kManyAtOnce == kManyAtOnce - 1;
}

runtime::Task<Result<txn::Reply>> RangeGroup::LeadMany(txn::Request together, Term term,
                                                       Instant deadline) {
  const Instant came = world_.Now();
  const std::uint64_t now = Tick().value;
  // So many keys that come together are as much work as a request. Were each one, a single client
  // could have a shard split, whose transactions then take two steps.
  constexpr int kKeysOfRequest = 16;
  int left = together.many().requests_size();
  for (txn::Request& one : *together.mutable_many()->mutable_requests()) {
    if (!Reads(one)) co_return Fail(ErrorCode::kMalformed, "together are only reads");
    if (--left % kKeysOfRequest == 0) load_.Note(txn::FirstKeyOf(one), /*writes=*/false, came);
    load_.NoteList(one.read().list(), came);
    if (one.has_read() && one.read().at() == 0) one.mutable_read()->set_at(now);
    (void)clock_.Observe(TimeOf(one), world_.WallNow());
  }
  COT_CO_TRY(co_await CatchUp(term, deadline));
  txn::Reply all;
  std::size_t bytes = 0;
  for (txn::Request& one : *together.mutable_many()->mutable_requests()) {
    if (YieldsBefore(one, all)) {
      co_await runtime::Yield(world_.executor());
    }
    if (PutOff(one, bytes, all)) continue;
    auto answer = IsLongScan(one) ? AnswerScan(std::move(one), term, came, deadline)
                                  : Answer(std::move(one), term, came, deadline);
    COT_CO_ASSIGN(*all.add_replies(), co_await std::move(answer));
    bytes += all.replies().rbegin()->ByteSizeLong();
  }
  co_return all;
}

runtime::Task<Result<txn::Reply>> RangeGroup::Answer(txn::Request request, Term term, Instant came,
                                                     Instant deadline, ranges::PinnedRows* pinned) {
  NoteOldReader(request);
  std::uint64_t hurried = 0;  // the transaction that was told last that it is waited for
  Instant unlocked = came;    // who has stood in line for long may only now meet an intent
  // A decision on a write or a lock changes the gate, so it cannot be dropped after a cache miss.
  const bool repeatable = Reads(request) && !request.has_lock();
  if (!repeatable && storage::DiskIsCold(world_)) {
    co_await storage::Prefetch([&] { ranges::PrefetchRequest(store_, request); });
  }
  const bool scans = IsLongScan(request);
  const std::uint64_t client = TransactionOf(request);
  if (!scans && client != 0) among_.scans->OnRequest(client);
  const auto decide = [&]() -> Result<Decision> {
    if (!Leads(term)) return Fail(ErrorCode::kNotLeader);
    const ranges::PinRowsIn pins(pinned);
    return gate_.Decide(request, Tick());
  };
  for (storage::ReadAttempts attempts;;) {
    while (scans && among_.scans->paused()) co_await among_.scans->resumed().Wait();
    if (scans) store_.LimitScanPages(among_.scans->page_bytes());
    Result<Decision> decided = repeatable ? attempts.Run(decide) : decide();
    if (scans && (!decided || !decided->reply.next().empty())) among_.scans->Pause(client);
    if (attempts.missed()) {
      co_await attempts.Fetch();
      continue;
    }
    if (!decided) co_return std::unexpected(std::move(decided.error()));
    Decision& decision = *decided;
    WakeWaiters(locks_, decision.released);
    if (decision.what == Do::kAnswer) co_return std::move(decision.reply);
    if (decision.what == Do::kPropose) {
      const bool writes = request.has_write();
      COT_CO_ASSIGN(txn::Reply reply, co_await Propose(std::move(decision), term, deadline));
      // Another command came first in the log.
      const bool again =
          writes && (reply.result() == txn::Reply::BLOCKED ||
                     (reply.result() == txn::Reply::LATER && request.write().may_move()));
      if (!again) {
        // What it had locked here is free once it is written.
        const bool over = request.write().final() && reply.result() == txn::Reply::DONE;
        if (over) WakeWaiters(locks_, gate_.Unlock(request.write().owner().id()));
        reply.set_wanted(writes && TakeWanted());
        co_return reply;
      }
      if (reply.result() == txn::Reply::LATER) request.mutable_write()->set_at(reply.at());
      continue;
    }
    if (decision.reply.keys().empty()) {
      const bool notified = co_await settled_.WaitUntil(deadline);
      if (!notified) co_return Fail(ErrorCode::kTimedOut, "a write before it is not agreed on");
      continue;
    }
    txn::AdvanceOrigin(decision.reply, /*is_confirmed=*/true, request);
    const bool locked = decision.reply.locked();
    const Instant patience =
        std::min(deadline, locked ? came + LockPatienceOf(request) : unlocked + kPatience);
    const txn::Owner& owner = decision.reply.blocker();
    // An owner that still has the key's lock is going to announce its commit, which ends the wait.
    if (!locked && !gate_.IsLockedBy(decision.reply.keys(0), owner.id())) {
      NoteIntentWait(request);
      if (std::exchange(hurried, owner.id().number()) != owner.id().number())
        scope_.Spawn(Hurry(owner));
    }
    if (world_.Now() >= patience) co_return std::move(decision.reply);
    // A busy key always has a next intent, so a reader waits only for those from before it came.
    if (request.has_read()) request.mutable_read()->set_seen(decision.reply.seen());
    co_await AwaitKey(&request, &decision, patience);
    if (locked) unlocked = world_.Now();
  }
}

// All pages are read at the time of the first, so its barrier covers them.
runtime::Task<Result<txn::Reply>> RangeGroup::AnswerScan(txn::Request request, Term term,
                                                         Instant came, Instant deadline) {
  constexpr Duration kJoinPagesFor = 50ms;
  COT_CO_ASSIGN(txn::Reply first, co_await Answer(request, term, came, deadline));
  ScannedShard shard{.world = world_,
                     .pacer = *among_.scans,
                     .read = [=, this](txn::Request page, ranges::PinnedRows* pinned) {
                       return Answer(std::move(page), term, came, /*deadline=*/came, pinned);
                     }};
  co_return co_await ScanInParallel(std::move(shard), std::move(*request.mutable_read()),
                                    std::move(first),
                                    came + std::min(kJoinPagesFor, (deadline - came) / 4));
}

runtime::Task<void> RangeGroup::AwaitKey(const txn::Request* request, const Decision* blocked,
                                         Instant until) {
  std::optional<ranges::LockTable::Claim> claim;
  if (blocked->in_line)
    claim.emplace(request->lock().owner().id(), ranges::ModeOf(request->lock()),
                  request->lock().queue());
  const bool woken = co_await locks_.Wait(blocked->reply.keys(0), std::move(claim), until);
  if (woken) world_.metrics().counter(Metric::kWakeups, {"transactions"}).Add();
}

// A key that was waited for is likely to be hot. A scan may have met one of many writes by chance,
// and frequent scans keep renewing their share.
void RangeGroup::NoteIntentWait(const txn::Request& request) {
  constexpr std::size_t kWantedByScan = 8;
  const bool scans = request.has_read() && !txn::IsOneKey(request.read().span());
  waited_ = world_.Now();
  wanted_writes_ = scans ? kWantedByScan : SIZE_MAX;
}

bool RangeGroup::TakeWanted() {
  if (wanted_writes_ == 0 || waited_ + kWantedFor <= world_.Now()) return false;
  --wanted_writes_;
  return true;
}

// If it is committed already, it only waits for others to go on together.
runtime::Task<void> RangeGroup::Hurry(txn::Owner owner) {
  if (owner.coordinator() == 0) co_return;
  txn::Request request;
  *request.mutable_waits()->mutable_owner() = std::move(owner);
  const NodeId coordinator(request.waits().owner().coordinator());
  (void)co_await host_.transport.Call(coordinator, Method::kRange, request.SerializeAsString(),
                                      world_.Now() + kHurryWithin, txn::kCoordinators);
}

runtime::Task<Result<txn::Reply>> RangeGroup::Propose(Decision decision, Term term,
                                                      Instant deadline) {
  const auto proposal = std::make_shared<Proposal>(world_.executor());
  const runtime::Waits* const waits = co_await runtime::CurrentWaits();
  MutableBuffer command;
  command.Resize(kProposalHeaderBytes + decision.command.ByteSizeLong());
  decision.command.SerializeWithCachedSizesToArray(
      reinterpret_cast<std::uint8_t*>(command.data() + kProposalHeaderBytes));
  if (decision.command.ingest().mutations()) blocks_[{term, decision.command.clock()}] = proposal;
  decision.command.clear_ingest();  // the log can reuse the buffer of its block
  scope_.Spawn(runtime::Traced(runtime::TraceContextOf(waits),
                               Settle(std::move(command), term, decision.write, proposal)));
  auto reply = co_await proposal->reply.WaitUntil(deadline);
  if (!reply) co_return FailUnknown(ErrorCode::kTimedOut, "the command is in the log");
  co_return std::move(*reply);
}

/// Sees a proposal through, whether or not its request still waits: until then nobody may read past
/// it.
runtime::Task<void> RangeGroup::Settle(MutableBuffer command, Term term, std::uint64_t write,
                                       std::shared_ptr<Proposal> proposal) {
  struct Ending {  // also when this replica leaves the node meanwhile
    ~Ending() { reply.Set(FailUnknown(ErrorCode::kStopped, "the replica has left this node")); }
    runtime::Slot<Result<txn::Reply>>& reply;
  } const ending{proposal->reply};
  host_.clock->NoteLogged(clock_.last());
  const Instant settled = world_.Now() + kSettledAfter;
  auto answer = co_await replica().ProposeInTerm(std::move(command), term, settled);
  std::erase_if(blocks_, [&proposal](const auto& block) { return block.second == proposal; });
  if (write != 0) {
    gate_.Settle(write);
    settled_.NotifyAll();
  }
  if (answer) {
    proposal->reply.Set(std::move(static_cast<ranges::Answer&>(**answer).reply));
  } else {
    proposal->reply.Set(std::unexpected(std::move(answer.error())));
  }
}

}  // namespace coterie::node
