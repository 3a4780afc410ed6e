#include "node/shards/load_reporter.h"

#include <algorithm>
#include <cmath>
#include <utility>
#include <vector>

#include "keyspace/traits.h"
#include "node/control/apply.h"
#include "node/host/disk_watch.h"
#include "node/shards/raft_groups.h"
#include "node/shards/range_group.h"

namespace coterie::node {

namespace {
constexpr Duration kLoadSampleInterval = 1s;
/// After a longer gap between samples, a group may have become active and idle again unseen.
constexpr Duration kLoadSampleGapMax = 4s;
constexpr Duration kDiskSizeInterval = 60s;
/// A smaller change of a disk's size is not reported.
constexpr std::uint64_t kDiskChangePart = 20;
/// Small changes wait this long, except those of range shards in a small cluster.
constexpr Duration kMinorLoadDelay = 30s;
/// Every idle shard is sampled once in this many intervals.
constexpr std::size_t kLoadSweepIntervals = 60;
/// In a small cluster, up to this many are sampled in each interval.
constexpr std::size_t kLoadSweepSmall = 64;
constexpr std::size_t kLoadReportBytes = std::size_t{128} << 10U;
/// Background jobs read each keyspace now and then. That must not cause reports and plans.
constexpr double kNegligibleRequests = 25;
/// Shards without a log reach their engines about this often.
constexpr Duration kMeasureInterval = 20s;
constexpr std::size_t kMeasuredAtOnce = 128;

using LoadSamples = std::vector<load::Shard>;

/// Whether no split or merge depends on so few requests a second.
bool IsNegligible(const ControlState& state, ShardId shard, double requests) {
  constexpr double kMergedRequestsPart = 10;
  if (requests >= kNegligibleRequests) return false;
  const placement::Keyspace* const keyspace = state.map()->KeyspaceOf(shard);
  if (keyspace == nullptr) return true;
  const std::uint32_t limit = state.RangeLimitsOf(keyspace->promise.name).split_requests;
  return limit == 0 || requests * kMergedRequestsPart < limit;
}

bool ReportsSizeOf(const placement::ClusterMap& map, ShardId id, NodeId self) {
  const placement::Keyspace* const keyspace = map.KeyspaceOf(id);
  if (keyspace == nullptr) return false;
  const keyspace::Model model = keyspace::TraitsOf(keyspace->promise).model;
  if (model != keyspace::Model::kCells && model != keyspace::Model::kTables &&
      model != keyspace::Model::kRegisters) {
    return false;
  }
  for (const placement::ShardReplica& replica : keyspace->shards.Find(id)->replicas) {
    if (replica.phase == placement::Phase::kActive && map.nodes.contains(replica.node))
      return replica.node == self;
  }
  return false;
}

load::Shard SampleOf(RaftGroups& groups, ShardId shard) {
  ModelGroup* const group = groups.Find(shard);
  load::Shard sample;
  sample.set_id(shard.value);
  const ReplicaStatus status =
      group == nullptr ? ReplicaStatus() : group->group().replica().status();
  if (group == nullptr || !status.leading) {
    sample.set_resigned(true);
    return sample;
  }
  sample.set_term(status.term.value);
  sample.set_bytes(group->bytes());
  const RangeGroup* const range = group->range();
  if (range == nullptr) return sample;
  txn::ShardLoad measured = range->load();
  if (measured.requests() > 0 && IsNegligible(groups.control_state(), shard, measured.requests()))
    measured.Clear();
  constexpr double kRequestsMax = 1e9;
  sample.set_requests(
      static_cast<std::uint32_t>(std::ceil(std::min(measured.requests(), kRequestsMax))));
  if (measured.balanced().size() <= keyspace::kSplitKeyBytesMax)
    sample.set_balanced(measured.balanced());
  sample.set_gateway(measured.gateway());
  sample.set_old_reader(range->has_old_reader());
  sample.set_end_hash(placement::KeyHash(range->store().end()));
  return sample;
}

/// Samples the active groups of a reactor and `more`, or all of its groups.
LoadSamples SampleReactor(RaftGroups& groups, std::vector<ShardId> more, bool all) {
  if (all) {
    for (const placement::ReplicaLoad& replica : groups.TotalLoads()) {
      if (replica.shard != kMainShard) more.push_back(replica.shard);
    }
  }
  LoadSamples samples;
  for (const ShardId shard : groups.active()) {
    if (shard != kMainShard) samples.push_back(SampleOf(groups, shard));
  }
  for (const ShardId shard : more) {
    if (!groups.active().contains(shard)) samples.push_back(SampleOf(groups, shard));
  }
  return samples;
}
}  // namespace

LoadReporter::LoadReporter(RaftGroups& groups, ShardLocator& locator, Control& control,
                           LoadUplink& uplink, std::uint16_t incarnation)
    : world_(groups.host().world),
      groups_(groups),
      locator_(locator),
      control_(control),
      uplink_(uplink) {
  header_.set_node(groups.host().self.value);
  header_.set_incarnation(incarnation);
}

void LoadReporter::Start() { scope_.Spawn(Loop()); }

runtime::Task<void> LoadReporter::Loop() {
  for (;;) {
    co_await runtime::Sleep(world_.executor(), kLoadSampleInterval);
    // Also before reports may be sent: a group that is idle by then would not be found.
    co_await SampleShards();
    co_await MeasureShards();
    if (control_.map()->version == 0) continue;  // it has not joined yet
    co_await SampleDisk();
    const Control::Leader leader = control_.leader();
    if (leader.node == NodeId()) continue;
    FollowLeader(leader.term);
    if (!sending_ && (header_changed_ || outbox_.has_changes())) {
      sending_ = true;
      scope_.Spawn(SendChanges());
    }
  }
}

runtime::Task<void> LoadReporter::SampleShards() {
  const bool large = control_.map()->large;
  const bool stalled = world_.Now() > std::exchange(sampled_at_, world_.Now()) + kLoadSampleGapMax;
  const std::size_t sweep =
      std::max(large ? 1 : kLoadSweepSmall, outbox_.shards() / kLoadSweepIntervals);
  std::vector<std::vector<ShardId>> more(locator_.count());
  for (const ShardId shard : outbox_.NextToSample(sweep)) {
    const auto measured = measured_at_.find(shard);
    if (measured == measured_at_.end()) {
      more[std::min(locator_.ReactorOf(shard), more.size() - 1)].push_back(shard);
    } else if (measured->second + kMeasureInterval <= world_.Now()) {
      to_measure_.insert(shard);
    }
  }
  for (std::size_t i = 0; i < more.size(); ++i) {
    Result<LoadSamples> samples;
    if (i == 0) {
      samples = SampleReactor(groups_, std::move(more[i]), stalled);
    } else {
      auto sample = [shards = std::move(more[i]), stalled](const Reactor& there) {
        return runtime::Ready<LoadSamples>(SampleReactor(*there.groups, shards, stalled));
      };
      samples = co_await locator_.Ask<LoadSamples>(i, Instant::max(), std::move(sample));
    }
    if (!samples) continue;
    for (const load::Shard& sample : *samples) {
      // A replica that has moved to another reactor has not resigned.
      if (sample.resigned() && locator_.ReactorOf(ShardId(sample.id())) != i) continue;
      // The quota of a range keyspace is judged by the sum of its shards' reports.
      const bool exact = !large && sample.end_hash() != 0;
      outbox_.Observe(sample, world_.Now(), exact ? Duration() : kMinorLoadDelay);
    }
  }
}

void LoadReporter::FollowMap() {
  const placement::ClusterMapPtr before = std::exchange(followed_, control_.map());
  if (before == followed_) return;
  for (const ShardId shard : placement::ChangedShards(*before, *followed_)) {
    if (ReportsSizeOf(*followed_, shard, groups_.host().self)) {
      measured_at_.try_emplace(shard, Instant::min());
      to_measure_.insert(shard);
    } else if (measured_at_.erase(shard) > 0) {
      to_measure_.erase(shard);
      load::Shard sample;
      sample.set_id(shard.value);
      sample.set_resigned(true);
      outbox_.Observe(sample, world_.Now(), kMinorLoadDelay);
    }
  }
}

// The epoch stands for the term, because another replica can take over only with a new one.
runtime::Task<void> LoadReporter::MeasureShards() {
  if (!measure_) co_return;
  FollowMap();
  std::vector<ShardId> shards;
  while (!to_measure_.empty() && shards.size() < kMeasuredAtOnce) {
    shards.push_back(to_measure_.extract(to_measure_.begin()).value());
  }
  for (const ShardId shard : shards) {
    const Result<std::uint64_t> bytes = co_await measure_(shard);
    if (!bytes) {
      to_measure_.insert(shard);
      continue;
    }
    measured_at_[shard] = world_.Now();
    load::Shard sample;
    sample.set_id(shard.value);
    sample.set_term(followed_->FindShard(shard)->epoch.value);
    sample.set_bytes(*bytes);
    outbox_.Observe(sample, world_.Now(), kMinorLoadDelay);
  }
}

runtime::Task<void> LoadReporter::SampleDisk() {
  if (const bool full = !CheckDiskSpace(world_).has_value(); full != header_.disk_full()) {
    header_.set_disk_full(full);
    header_changed_ = true;
  }
  if (world_.Now() < disk_due_) co_return;
  disk_due_ = world_.Now() + kDiskSizeInterval;
  const auto space = co_await world_.disk().Space(groups_.host().config.data_dir);
  if (!space) co_return;
  const std::uint64_t known = header_.disk_bytes();
  if (std::max(known, space->total) - std::min(known, space->total) <= known / kDiskChangePart)
    co_return;
  header_.set_disk_bytes(space->total);
  header_changed_ = true;
}

void LoadReporter::FollowLeader(Term term) {
  if (term <= leader_term_) return;
  leader_term_ = term;
  header_changed_ = true;
  outbox_.MarkAllChanged();
}

runtime::Task<void> LoadReporter::SendChanges() {
  for (bool more = true; more;) {
    header_.set_sequence(header_.sequence() + 1);
    header_changed_ = false;
    load::Reports reports;
    load::Report& report = *reports.add_reports();
    report = header_;
    outbox_.Take(kLoadReportBytes, report);
    const Result<Term> term = co_await uplink_.Send(reports);
    if (!term || *term < leader_term_) {
      header_changed_ = true;
      outbox_.PutBack(report);
      break;
    }
    FollowLeader(*term);
    more = report.more();
  }
  sending_ = false;
}

}  // namespace coterie::node
