#include "node/shards/replica_comparer.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <tuple>
#include <utility>

#include "base/text.h"
#include "base/varint_reader.h"
#include "consensus/raft/configuration.h"
#include "node/shards/raft_groups.h"
#include "runtime/at_once.h"
#include "storage/nonblocking_read.h"

namespace coterie::node {

using runtime::Task;

namespace {

/// The first varint of a request. kHash is followed by the log index and the slice's position, and
/// its response has the fields of a Digest.
enum class CompareRequest : std::uint8_t { kHash = 1, kStop = 2 };

constexpr Duration kFirstComparisonDelay = std::chrono::hours(1);
constexpr Duration kComparedIndexTimeout = 2s;
constexpr Duration kSliceTimeout = std::chrono::minutes(4);
constexpr int kSliceAttemptsMax = 8;
constexpr int kSlicesAtOnceMax = 4;
constexpr int kDifferencesInARow = 3;
/// What a slice costs besides its records, in bytes of the rate.
constexpr std::uint64_t kSliceOverheadBytes = std::uint64_t{64} << 10;
/// While a view is held, the Redis model must store each value that it overwrites. So a slice is
/// hashed at once, and waits for the rate afterwards, unless it has to read more than this.
constexpr std::uint64_t kUnpaidSliceBytesMax = std::uint64_t{8} << 20;
constexpr std::uint64_t kWrittenShardSlowdown = 4;
constexpr std::string_view kDifferenceMarkPrefix = "differs-";

std::string DifferenceMarkPath(const std::string& engine_dir, ShardId shard) {
  return fmt::format("{}/{}{}", engine_dir, kDifferenceMarkPrefix, shard.value);
}

}  // namespace

ReplicaComparer::ReplicaComparer(RaftGroups& groups)
    : groups_(groups), world_(groups.host().world) {}

RaftReplica* ReplicaComparer::Led(ShardId shard) const {
  ModelGroup* const here = groups_.Find(shard);
  if (here == nullptr || !here->group().replica().status().leading) return nullptr;
  return &here->group().replica();
}

Task<void> ReplicaComparer::Run(storage::ScrubOptions options) {
  options_ = std::move(options);
  if (options_.interval == Duration()) co_return;
  std::vector<ShardId> shards;
  for (Instant next = world_.Now() + std::min(options_.interval, kFirstComparisonDelay);;) {
    co_await runtime::SleepUntil(world_.executor(), next);
    next = world_.Now() + options_.interval;
    for (const ShardId shard : std::exchange(shards, groups_.OpenShards())) {
      if (Led(shard) != nullptr) continue;
      world_.Clear(ConditionKind::kReplicasDiffer, std::to_string(shard.value));
    }
    runtime::Job job(world_, {.kind = runtime::JobKind::kScrub,
                              .subject = "Raft replicas",
                              .stall_timeout = 2 * kSliceAttemptsMax * kSliceTimeout});
    const std::size_t first = world_.random().Below(shards.size() + 1);
    for (std::size_t i = 0; i < shards.size(); ++i) {
      const ShardId shard = shards[(first + i) % shards.size()];
      const RaftReplica* const leader = Led(shard);
      if (leader == nullptr || raft::MembersOf(leader->core().configuration()).size() < 2) continue;
      const std::string_view result = co_await CompareShard(shard, &job, shards.size() - i);
      world_.metrics().counter(Metric::kReplicaComparisons, {result}).Add();
    }
  }
}

Task<std::string_view> ReplicaComparer::CompareShard(ShardId shard, runtime::Job* job,
                                                     std::size_t left) {
  Comparison comparison{.shard = shard};
  bool complete = true;
  for (int differences = 0;;) {
    co_await job->Pace(
        {.done = 1, .backlog = left, .position = fmt::format("shard {}", shard.value)});
    Digests digests = co_await Collect(&comparison);
    const RaftReplica* const leader = Led(shard);
    if (leader == nullptr || digests.size() < 2) co_return "incomplete";
    const raft::Configuration members = leader->core().configuration();
    const Digest own = digests.at(groups_.host().self);
    if (std::ranges::any_of(digests, [&](const auto& one) { return one.second != own; })) {
      if (++differences < kDifferencesInARow) continue;
      co_await StopMinority(shard, std::move(digests), members.voters);
      co_return "different";
    }
    differences = 0;
    complete = complete && digests.size() == raft::MembersOf(members).size();
    comparison.from = own.next;
    if (own.next.empty()) break;
  }
  if (!complete) co_return "incomplete";
  world_.Clear(ConditionKind::kReplicasDiffer, std::to_string(shard.value));
  co_return "equal";
}

Task<ReplicaComparer::Digests> ReplicaComparer::Collect(Comparison* comparison) {
  const NodeId self = groups_.host().self;
  std::map<NodeId, Result<Digest>> replies;
  const auto any_failed_with = [&replies](ErrorCode code) {
    return std::ranges::any_of(replies, [code](const auto& one) {
      return !one.second && one.second.error().code == code;
    });
  };
  for (int attempt = 0; attempt < kSliceAttemptsMax; ++attempt) {
    const RaftReplica* const leader = Led(comparison->shard);
    if (leader == nullptr) co_return Digests();
    std::string request(1, static_cast<char>(CompareRequest::kHash));
    PutVarint(request, leader->status().last.value + comparison->lead);
    PutLengthPrefixed(request, comparison->from);
    const std::vector<NodeId> members = raft::MembersOf(leader->core().configuration());
    const auto ask = [&](std::size_t i) {
      return AskMember(members[i], comparison->shard, request, &replies);
    };
    replies.clear();
    co_await runtime::ForEachAtOnce(&world_.executor(), members.size(), members.size(), &ask);
    if (!replies.contains(self)) co_return Digests();
    if (any_failed_with(ErrorCode::kContended)) {
      comparison->lead = 4 * (comparison->lead + 1);
    } else if (any_failed_with(ErrorCode::kOverloaded)) {
      co_await runtime::Sleep(world_.executor(), (attempt + 1) * kComparedIndexTimeout);
    } else if (replies.at(self) || std::exchange(comparison->lead, 0) == 0) {
      break;
    }
  }
  Digests digests;
  const Result<Digest>& own = replies.at(self);
  for (const auto& [member, reply] : replies) {
    // The follower of a former primary may have applied another entry at that index.
    if (own && reply && reply->term == own->term) digests[member] = *reply;
  }
  co_return digests;
}

Task<void> ReplicaComparer::AskMember(NodeId member, ShardId shard, std::string request,
                                      std::map<NodeId, Result<Digest>>* replies) {
  const auto reply = co_await groups_.host().transport.Call(
      member, Method::kCompareReplica, std::move(request), world_.Now() + kSliceTimeout, shard);
  if (!reply) {
    replies->emplace(member, std::unexpected(reply.error()));
    co_return;
  }
  VarintReader in(*reply);
  Digest digest{.term = in.Varint(), .hash = in.Varint(), .next = in.Bytes()};
  if (in.ok()) replies->emplace(member, std::move(digest));
}

Task<void> ReplicaComparer::StopMinority(ShardId shard, Digests digests,
                                         std::vector<NodeId> voters) {
  const auto majority = std::ranges::find_if(digests, [&](const auto& one) {
    const auto agrees = [&](NodeId voter) {
      return digests.contains(voter) && digests.at(voter) == one.second;
    };
    return 2 * std::ranges::count_if(voters, agrees) > std::ssize(voters);
  });
  // A single voter is no more likely to be right than a learner.
  if (majority == digests.end() || voters.size() < 2) {
    co_return world_.Raise(ConditionKind::kReplicasDiffer, std::to_string(shard.value),
                           fmt::format("{} replicas were compared", digests.size()));
  }
  for (const auto& [member, digest] : digests) {
    if (digest == majority->second) continue;
    world_.log().Error("raft", "shard {}: the replica on node {} differs from the majority",
                       shard.value, member.value);
    // If this is lost, the next pass finds the difference again.
    std::ignore = co_await groups_.host().transport.Call(
        member, Method::kCompareReplica, std::string(1, static_cast<char>(CompareRequest::kStop)),
        world_.Now() + kRequestTimeout, shard);
  }
}

// The mark comes first, because a replica that stops ends the calls that it is handling.
Task<void> ReplicaComparer::MarkAndStop(ShardId shard, std::string engine_dir) {
  const std::string path = DifferenceMarkPath(engine_dir, shard);
  marked_[shard] = std::move(engine_dir);
  const Status written = co_await runtime::ReplaceFile(world_.disk(), path, "differs\n");
  if (!written) world_.log().Error("raft", "writing {}: {}", path, Describe(written.error()));
  StopIfMarked(shard);
}

void ReplicaComparer::StopIfMarked(ShardId shard) {
  ModelGroup* const here = groups_.Find(shard);
  if (here == nullptr || !marked_.contains(shard)) return;
  here->group().replica().OnDamage(
      {ErrorCode::kCorruptState, Outcome::kNotApplied,
       fmt::format("{}: shard {} differs from the majority of its replicas", marked_.at(shard),
                   shard.value)});
}

Task<Result<bool>> ReplicaComparer::LoadMarks(std::string engine_dir) {
  const auto names = co_await world_.disk().List(engine_dir);
  if (!names && names.error().code == ErrorCode::kNotFound) co_return false;
  if (!names) co_return std::unexpected(names.error());
  for (const std::string_view name : *names) {
    if (!name.starts_with(kDifferenceMarkPrefix)) continue;
    const auto shard = text::ParseUnsigned(name.substr(kDifferenceMarkPrefix.size()));
    if (shard) marked_[ShardId(*shard)] = engine_dir;
  }
  co_return true;
}

Task<Status> ReplicaComparer::RemoveMark(ShardId shard) {
  const auto mark = marked_.extract(shard);
  if (mark.empty()) co_return Ok();
  COT_CO_TRY(co_await world_.disk().Remove(DifferenceMarkPath(mark.mapped(), shard)));
  co_return co_await world_.disk().SyncDir(mark.mapped());
}

Task<Result<std::string>> ReplicaComparer::OnCall(ShardId shard, NodeId from, std::string body,
                                                  Instant deadline) {
  ModelGroup* const here = groups_.Find(shard);
  if (here == nullptr || !options_.charge) co_return Fail(ErrorCode::kNotReplica);
  RaftReplica& replica = here->group().replica();
  if (replica.core().leader() != from) co_return Fail(ErrorCode::kNotLeader);
  VarintReader in(body);
  const std::uint64_t kind = in.Varint();
  if (kind == std::to_underlying(CompareRequest::kStop)) {
    co_await MarkAndStop(shard, groups_.EngineDirOf(*here));
    co_return std::string();
  }
  const LogIndex index(in.Varint());
  std::string position = in.Bytes();
  if (kind != std::to_underlying(CompareRequest::kHash) || !in.ok()) {
    co_return Fail(ErrorCode::kMalformed, "a comparison of replicas");
  }
  if (hashing_ == kSlicesAtOnceMax) co_return Fail(ErrorCode::kOverloaded, "comparisons");
  struct Hashing {
    int& count;
    ~Hashing() { --count; }
  } const hashing{++hashing_};
  co_return co_await HashSlice(shard, index, std::move(position), deadline);
}

Task<Result<std::string>> ReplicaComparer::HashSlice(ShardId shard, LogIndex index,
                                                     std::string from, Instant deadline) {
  ModelGroup* const here = groups_.Find(shard);  // may be gone after a suspension
  std::string reply;
  DigestStep step;
  runtime::Notification captured(world_.executor());
  const auto capture = std::make_shared<std::function<void()>>([&] {
    PutVarint(reply, here->group().replica().core().TermAt(index).value_or(Term()).value);
    step = CaptureForDigest(*here, from);
    captured.NotifyAll();
  });
  if (!here->group().replica().CallAtIndex(index, capture)) co_return Fail(ErrorCode::kContended);
  if (!step) co_await captured.WaitUntil(world_.Now() + kComparedIndexTimeout);
  SliceDigest digest{.work = kSliceOverheadBytes};
  std::uint64_t paid = 0;
  while (!digest.done) {
    if (!step || world_.Now() >= deadline) co_return Fail(ErrorCode::kTimedOut);
    COT_CO_ASSIGN(digest, co_await storage::ReadWithoutBlocking([&] { return step(digest); }));
    Instant allowed = world_.Now() + 1ms;
    if (digest.work - paid > kUnpaidSliceBytesMax) {
      allowed = std::max(allowed, options_.charge(digest.work - paid, world_.Now()));
      paid = digest.work;
    }
    co_await runtime::SleepUntil(world_.executor(), allowed);
  }
  step = nullptr;
  ModelGroup* const after = groups_.Find(shard);
  const bool written = after != nullptr && after->group().replica().status().last > index;
  const std::uint64_t due = (digest.work - paid) * (written ? kWrittenShardSlowdown : 1);
  co_await runtime::SleepUntil(world_.executor(), options_.charge(due, world_.Now()));
  PutVarint(reply, digest.hash);
  PutLengthPrefixed(reply, digest.next);
  co_return reply;
}

}  // namespace coterie::node
