#include "node/route/shard_client.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "base/contains.h"
#include "clock/wall_interval.h"
#include "keyspace/sites.h"
#include "keyspace/traits.h"
#include "node/kind/cells.h"
#include "node/kind/site_copies.h"
#include "node/route/mutants.h"
#include "placement/confinement.h"
#include "placement/data_centers.h"
#include "placement/hash_range.h"
#include "placement/sites.h"
#include "resilience/backoff.h"
#include "runtime/scope.h"
#include "runtime/waits.h"

namespace coterie::node {

using runtime::Task;

namespace {

/// So long a write that is on its way waits for whoever nothing is heard of.
constexpr Duration kSilentPatience = 1s;
constexpr Duration kPatienceMax = 1s;
/// A write that was under way for so long may have been given up.
constexpr Duration kLate = kSilentPatience;
constexpr Duration kDatePatience = 500ms;

/// Whether a replica may lack what another has shown or acknowledged.
bool Merges(const View& view) {
  return keyspace::TraitsOf(view.keyspace->promise).agreement == keyspace::Agreement::kNone;
}

bool IsLog(const View& view) {
  return keyspace::TraitsOf(view.keyspace->promise).agreement == keyspace::Agreement::kLog;
}

/// Whether reads of a log ask for what the client has seen, and not for the newest.
bool ReadsAsSeen(const ClientSession& session) {
  return session.read && session.read->level != keyspace::ReadLevel::kLinearizable &&
         session.read->level != keyspace::ReadLevel::kBounded;
}

/// Whether a reader may be shown less than it was shown before, elsewhere.
bool NeedsSession(const ForwardedRequest& request, const View& view,
                  const placement::Shard& shard) {
  if (request.session == nullptr) return false;
  if (IsLog(view)) return ReadsAsSeen(*request.session);
  if (!Merges(view)) return false;
  if (request.session->read) return ReadsAsSeen(*request.session);
  const keyspace::Promise& promise = view.keyspace->promise;
  return promise.read + promise.write <= shard.replicas.size();
}

bool TakesAnything(const ClientSession& session) {
  return session.read && session.read->level == keyspace::ReadLevel::kEventual;
}

/// What whoever is asked must have.
clock::VersionVector SeenBefore(const ClientSession& session, const View& view, ShardId shard) {
  if (TakesAnything(session)) return IsLog(view) ? session::AtRevision(1) : clock::VersionVector();
  const auto found = session.seen.find(shard);
  const bool known = found != session.seen.end() && !session.unnoted.contains(shard);
  return !known ? clock::VersionVector() : found->second;
}

/// Each site answers for itself; where it has no copy yet, any other does.
void KeepSiteOf(NodeId self, const placement::ClusterMap& map, const placement::Shard& shard,
                std::vector<NodeId>& nodes) {
  const auto here = [&](NodeId node) { return placement::SameSite(map, self, node); };
  const bool has_copies = std::ranges::any_of(shard.replicas, [&](const auto& replica) {
    return replica.phase == placement::Phase::kActive && here(replica.node);
  });
  if (has_copies) std::erase_if(nodes, std::not_fn(here));
}

/// Keeps the order within both parts.
template <class Predicate>
void MoveToFront(std::vector<NodeId>& nodes, const Predicate& preferred) {
  auto front = nodes.begin();
  for (auto node = nodes.begin(); node != nodes.end(); ++node) {
    if (preferred(*node)) std::rotate(front++, node, node + 1);
  }
}

/// Orders the replicas of a log so that a request leaves this data center as seldom as possible. A
/// read that any replica can serve also goes to the non-voters here.
void PreferNearby(const View& view, const placement::Shard& shard, NodeId self, bool stale_read,
                  const std::function<bool(NodeId)>& usable, std::vector<NodeId>& nodes) {
  const placement::ClusterMap& map = *view.map;
  const std::string_view here = placement::DataCenterOf(map, self);
  const auto is_near = [&](NodeId node) { return placement::DataCenterOf(map, node) == here; };
  for (const NodeId node : shard.non_voters) {
    if (stale_read && node != self && is_near(node)) nodes.push_back(node);
  }
  if (!std::ranges::all_of(nodes, is_near))
    MoveToFront(nodes, [&](NodeId node) { return is_near(node) && usable(node); });
  if (stale_read) return;
  const std::vector<NodeId> leaders =
      placement::PreferredLeaders(map, view.keyspace->PlacementOf(shard), shard);
  MoveToFront(nodes, [&](NodeId node) { return RangeContains(leaders, node) && usable(node); });
}

/// The copies of this site may be about to agree on a leader.
bool LacksLeader(const View& view, const Error& error) {
  return keyspace::HasSites(view.keyspace->promise) && error.outcome == Outcome::kNotApplied &&
         error.code == ErrorCode::kTooFewReplicas;
}

/// The only reachable replica may be this node's, which pauses while the shard is split.
bool WaitsForSplit(const Directory& directory, const View& view, const placement::Shard& shard,
                   const Error& error) {
  if (error.outcome != Outcome::kNotApplied || error.code != ErrorCode::kTooFewReplicas ||
      !placement::SplitsByHash(view.keyspace->promise)) {
    return false;
  }
  const placement::ClusterMapPtr map = directory.map();
  const placement::Shard* const now = map->FindShard(shard.id);
  if (now == nullptr || placement::IsSealed(shard)) return true;
  return (placement::IsSealed(*now) || now->origin != ShardId()) &&
         std::ranges::count(now->replicas, directory.self(), &placement::ShardReplica::node) != 0;
}

/// A replica could not apply a write within kLate, so it needs a newer send time.
bool WasLate(const ForwardedRequest& request, const View& view, const Error& error) {
  return request.writes && Merges(view) && error.outcome == Outcome::kNotApplied &&
         error.code == ErrorCode::kTimedOut;
}

}  // namespace

Task<Result<std::string>> ShardClient::Run(ForwardedRequest request, View view, std::string key,
                                           Here here) {
  Retrier retrier(world_.executor(), {.deadline = request.deadline, .retry = Retry::kIfMisrouted});
  for (;;) {
    const placement::Shard& shard = view.keyspace->ShardOf(key);
    if (directory_.Serves(*view.keyspace, shard)) {
      std::string reply = co_await here(view);
      co_return reply;
    }
    Result<std::string> answer = co_await PassOn(request, view, shard);
    if (answer) co_return answer;
    const bool passes = LacksLeader(view, answer.error()) ||
                        WasLate(request, view, answer.error()) ||
                        WaitsForSplit(directory_, view, shard, answer.error());
    const bool again = passes ? retrier.HasTime() : retrier.Allows(answer.error());
    if (!again) co_return answer;
    co_await retrier.Pause();
    const std::string name = view.keyspace->promise.name;
    view = directory_.Find(name, view.read, view.write);
    if (view.keyspace == nullptr) co_return Fail(ErrorCode::kNoKeyspace, name);
  }
}

Task<Result<std::string>> ShardClient::PassOn(ForwardedRequest request, View view,
                                              placement::Shard shard) {
  if (peers_ == nullptr) co_return Fail(ErrorCode::kTooFewReplicas, "No other node is known.");
  const bool in_session = NeedsSession(request, view, shard);
  Asking asking(world_.executor(), request, shard);
  if (in_session) {
    asking.known = SeenBefore(*request.session, view, shard.id);
  } else if (request.session != nullptr && IsLog(view)) {
    request.session->unnoted.insert(shard.id);
  }
  asking.replicas = OthersOf(view, shard, request.method);
  if (IsLog(view)) {
    const auto usable = [this](NodeId node) {
      return node == directory_.self() || !IsSuspected(node);
    };
    const bool weak = request.session != nullptr && request.session->read &&
                      request.session->read->level != keyspace::ReadLevel::kLinearizable;
    PreferNearby(view, shard, directory_.self(), weak && !request.writes, usable, asking.replicas);
  }
  // Its call fails before that.
  if (request.listens) asking.patience = request.deadline - world_.Now() + kPatienceMax;
  runtime::Waits* const waits = co_await runtime::CurrentWaits();
  runtime::NoteWait(waits, runtime::Waits::For::kNode, world_.Now());
  Result<std::string> answer = co_await AskOneOf(&asking);
  runtime::NoteWait(waits, runtime::Waits::For::kNothing, world_.Now());
  if (!answer || !in_session) co_return answer;
  std::string_view reply = *answer;
  clock::VersionVector seen;
  if (!clock::Get(reply, seen)) {
    const std::string why = "the answer of another node";
    if (request.writes) co_return FailUnknown(ErrorCode::kMalformed, why);
    co_return Fail(ErrorCode::kMalformed, why);
  }
  // One who was read, and lacked what was seen before, has waited for it: it may be lost. Who asked
  // for its session by name is not shown less.
  const bool strict = request.session->read && Merges(view);
  if (strict && !request.writes && !seen.Covers(*asking.known)) {
    co_return Fail(ErrorCode::kBehindSession, fmt::format("shard {}", shard.id.value));
  }
  auto& all = request.session->seen;
  if (all.size() > ClientSession::kShardsMax) all.clear();
  if (request.writes || TakesAnything(*request.session)) seen.Join(all[shard.id]);
  const bool shown = !request.writes && !seen.empty();
  if (shown && !TakesAnything(*request.session)) request.session->unnoted.erase(shard.id);
  all[shard.id] = std::move(seen);
  co_return std::string(reply);
}

std::vector<NodeId> ShardClient::OthersOf(const View& view, const placement::Shard& shard,
                                          Method method) const {
  std::vector<NodeId> others = directory_.Others(shard);
  if (!Merges(view)) return others;
  if (keyspace::HasSites(view.keyspace->promise))
    KeepSiteOf(directory_.self(), *view.map, shard, others);
  // Another replica may not have yet what clients of this node were shown, or wrote, at the last.
  const NodeId preferred = Cached(shard.id, method).node;
  if (preferred == NodeId() || IsSuspected(preferred)) return others;
  const auto found = std::ranges::find(others, preferred);
  if (found != others.end()) std::rotate(others.begin(), found, found + 1);
  return others;
}

bool ShardClient::IsSilent(NodeId node) const {
  if (!peers_->connected(node)) return true;
  return detector_ != nullptr && detector_->HealthOf(node).health != Health::kAlive;
}

bool ShardClient::IsSuspected(NodeId node) const {
  if (!peers_->connected(node)) return true;
  if (detector_ == nullptr) return false;
  const NodeHealth known = detector_->HealthOf(node);
  return known.route_around || known.health != Health::kAlive;
}

/// Asks the replicas in order: the next when one has refused or, for what only reads, is late. The
/// first answer counts. A write is not waited for at one of whom nothing is heard.
Task<Result<std::string>> ShardClient::AskOneOf(Asking* asking) {
  runtime::Scope scope;  // ends before this returns, with whoever has not answered
  std::size_t next = 0;
  const runtime::TraceContext trace = runtime::TraceContextOf(co_await runtime::CurrentWaits());
  const auto ask_next = [&] {
    scope.Spawn(runtime::Traced(trace, AskFor(asking, asking->replicas[next++])));
  };
  while (!asking->answer) {
    const bool maybe =
        asking->request.writes && asking->last && asking->last->outcome == Outcome::kUnknown;
    if (maybe) co_return std::unexpected(*asking->last);
    const bool more = next < asking->replicas.size();
    if (asking->waiting.empty()) {
      const bool refused = asking->last && asking->last->code != ErrorCode::kConnectFailed;
      if (!more && refused) co_return std::unexpected(*asking->last);
      if (!more)
        co_return Fail(ErrorCode::kTooFewReplicas, "No replica of the shard can be reached.");
      ask_next();
      continue;
    }
    const Instant now = world_.Now();
    const bool in_time = co_await asking->changed.WaitUntil(now + asking->patience);
    if (in_time || asking->answer) continue;
    for (const NodeId node : asking->waiting)
      if (detector_ != nullptr) detector_->OnLate(node);
    const bool silent = asking->request.writes && !COT_ROUTE_MUTANT(kWaitForSilent) &&
                        world_.Now() - asking->last_sent >= kSilentPatience &&
                        std::ranges::all_of(asking->waiting, [&](NodeId n) { return IsSilent(n); });
    if (silent) {
      co_return FailUnknown(ErrorCode::kTimedOut,
                            fmt::format("node {} was asked to write it, and nothing is heard of it",
                                        asking->waiting.begin()->value));
    }
    asking->patience = std::min(2 * asking->patience, kPatienceMax);
    if (more && !asking->request.writes) ask_next();
  }
  co_return std::move(*asking->answer);
}

Task<void> ShardClient::AskFor(Asking* asking, NodeId node) {
  asking->waiting.insert(node);
  const Instant asked = asking->last_sent = world_.Now();
  ++passed_on_;
  const ForwardedRequest& request = asking->request;
  // This node never gives up on its own reactors before the deadline.
  const bool may_give_up = request.writes && node != directory_.self();
  const std::uint64_t sent_ms = may_give_up ? clock::MiddleMs(world_.DateNow()) : 0;
  std::string body = request.encode(asking->shard, sent_ms, asking->known);
  Result<std::string> answer = co_await peers_->Call(node, request.method, std::move(body),
                                                     request.deadline, asking->shard.id);
  if (!request.listens) Note(node, answer, asked);
  asking->waiting.erase(node);
  if (!answer) {
    asking->last = answer.error();
  } else if (!asking->answer) {
    asking->answer = std::move(*answer);
    Remember(asking->shard.id, request.method, node);
  }
  asking->changed.NotifyAll();
}

void ShardClient::Note(NodeId node, const Result<std::string>& answer, Instant asked) {
  if (detector_ == nullptr) return;
  const auto is = [&](ErrorCode code) { return !answer && answer.error().code == code; };
  if (is(ErrorCode::kTimedOut)) {
    detector_->OnLate(node);
  } else if (!is(ErrorCode::kConnectFailed) && !is(ErrorCode::kConnectionClosed)) {
    detector_->OnAnswer(node, world_.Now() - asked);
  }
}

Task<Result<Instant>> ShardClient::ApplyBy(NodeId from, std::uint64_t sent_ms,
                                           std::string keyspace) {
  if (sent_ms == 0 || COT_ROUTE_MUTANT(kMakeWhatIsLate)) co_return Instant::max();
  const auto sent_ns = static_cast<std::int64_t>(sent_ms) * 1'000'000;
  const auto ahead = [&]() -> std::optional<Duration> {
    if (from != directory_.self())
      return world_.date().AheadOfDate(from, sent_ns, world_.BootNow());
    const auto now_ms = static_cast<std::int64_t>(clock::MiddleMs(world_.DateNow()));
    return Duration(sent_ns - (now_ms * 1'000'000));
  };
  const auto merges = [&] {
    const View view = directory_.Find(keyspace);
    return view.keyspace != nullptr && Merges(view);
  };
  auto sent = ahead();
  // It is told within a round trip.
  const Instant until = world_.Now() + kDatePatience;
  resilience::Backoff backoff(resilience::kConflictRetry);
  while (!sent && world_.Now() < until && merges()) {
    co_await runtime::Sleep(world_.executor(), backoff.Next());
    sent = ahead();
  }
  if (!merges()) co_return Instant::max();
  if (sent && -*sent < kLate) {
    if (COT_ROUTE_MUTANT(kCheckAgeOnArrivalOnly)) co_return Instant::max();
    co_return world_.BootNow() + kLate + std::min(*sent, Duration::zero());
  }
  const std::string after =
      sent ? fmt::format("it came after {} ms", -*sent / 1ms)
           : fmt::format("when it was sent is not known before node {} was heard", from.value);
  co_return Fail(ErrorCode::kTimedOut, after + ": whoever sent it may have given it up");
}

std::uint64_t ShardClient::SentMsFor(Instant apply_by) const {
  if (apply_by == Instant::max()) return 0;
  const Duration age = world_.BootNow() + kLate - apply_by;
  return clock::MiddleMs(world_.DateNow()) - static_cast<std::uint64_t>(age / 1ms);
}

Task<Result<std::string>> ShardClient::Serve(Passed passed, Work work) {
  const View view = directory_.Find(passed.keyspace, passed.read, passed.write);
  if (view.keyspace == nullptr) co_return Fail(ErrorCode::kNoKeyspace, passed.keyspace);
  const auto& shards = view.keyspace->shards;
  const auto shard = shards.Locate(passed.shard);
  if (shard == shards.end() || shard->epoch != passed.epoch)
    co_return Fail(ErrorCode::kStaleEpoch, passed.keyspace);
  if (!directory_.Serves(*view.keyspace, *shard))
    co_return Fail(ErrorCode::kNotReplica, passed.keyspace);
  // A log's replica waits where it is read: whoever does that knows what was shown, and says so.
  if (Merges(view) && passed.seen && !COT_ROUTE_MUTANT(kNoSession))
    co_await AwaitSeen(passed.shard, *passed.seen, world_.Now() + kSessionPatience);
  Result<std::string> reply = co_await work(view, *shard);
  if (!reply || !passed.seen || IsLog(view)) co_return reply;
  std::string with;
  clock::Put(with, SeenHere(view, passed.shard));
  co_return with + *reply;
}

clock::VersionVector ShardClient::SeenHere(const View& view, ShardId shard) const {
  // The shard may have been split or moved while the request waited.
  if (!Merges(view) || !directory_.cells()->Holds(shard)) return {};
  const bool sites = keyspace::HasSites(view.keyspace->promise);
  SiteCopies* const copies = sites ? directory_.cells()->site_copies() : nullptr;
  return copies != nullptr ? copies->Shown(shard) : directory_.cells()->store().Applied(shard);
}

Task<bool> ShardClient::AwaitSeen(ShardId shard, clock::VersionVector seen, Instant until) {
  for (resilience::Backoff backoff(resilience::kConflictRetry);;) {
    cells::Store& store = directory_.cells()->store();
    if (!store.HasShard(shard) || store.Applied(shard).Covers(seen)) co_return true;
    if (world_.Now() >= until) co_return false;
    co_await runtime::SleepUntil(world_.executor(), std::min(until, world_.Now() + backoff.Next()));
  }
}

}  // namespace coterie::node
