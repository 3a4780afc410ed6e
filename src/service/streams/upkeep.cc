// What the leaders of stream shards have done from time to time: records go that are too old or too
// many, partitions of streams that are gone, producers that are silent; and leaders are spread.
#include <fmt/format.h>
#include <algorithm>
#include <limits>
#include <utility>

#include "base/knob.h"
#include "clock/wall_interval.h"
#include "keyspace/staging.h"
#include "keyspace/streams.h"
#include "model/streams/compression.h"
#include "model/streams/declared_queue.h"
#include "model/streams/due.h"
#include "model/streams/layout.h"
#include "model/streams/once.h"
#include "model/streams/store.h"
#include "service/streams/stream_keyspaces.h"
#include "storage/nonblocking_read.h"

namespace coterie::node {

using streams::PartitionRecord;
using streams::Reply;
using streams::Request;

namespace {
constexpr Duration kLook = 10s;
constexpr Duration kGlance = 1s;
/// A client that a node has refused tries it less and less often: after ten seconds at last, or
/// thirty. Nobody is to wait for one of those because a shard is led there again.
constexpr Duration kClientsBackWithin = 30s;
constexpr Duration kWithin = 5s;
constexpr Duration kPublishWithin = 30s;
constexpr Knob kPartitionsInTurn("stream_upkeep_partitions", 100);
constexpr int kDroppedAtOnce = 100;
/// A producer that has been silent for a day begins anew when it comes back.
constexpr std::uint64_t kSilentMs = 24ull * 60 * 60 * 1000;
/// Every so many looks; the first one right away.
constexpr std::uint64_t kLooksForSilence = 60;
constexpr std::uint64_t kLooksForOnce = 6;
constexpr std::size_t kInflatedBytesMax = 64u << 20;
/// A smaller partition gets its `declared_from` with its first trim, which saves a command.
constexpr std::uint64_t kUndeclaredBytesMax = 64U << 20;

std::uint64_t Before(std::uint64_t now_ms, std::uint64_t ms) {
  return now_ms - std::min(now_ms, ms);
}

bool HasQueue(const streams::State& state, const PartitionRecord& partition) {
  const auto from = [&](std::uint64_t slot) {
    return state.queues.lower_bound(streams::layout::SlotKey(streams::layout::kQueues, slot));
  };
  return from(partition.slot()) != from(partition.slot() + 1);
}

/// Where a partition begins without the records from before `since_ms`. A timestamp counts if it is
/// later than the append, but only as far ahead as Kafka would have accepted it, so that one wrong
/// date cannot stop retention for good.
Result<std::int64_t> StartByAge(const streams::Store& store, const std::string& name,
                                const streams::Limits& limits, std::uint64_t since_ms) {
  constexpr std::int64_t kKafkaAheadMaxMs = 3'600'000;
  constexpr std::uint64_t kAnySize = std::numeric_limits<std::uint64_t>::max();
  const auto found = store.state().partitions.find(name);
  if (found == store.state().partitions.end()) return 0;
  const PartitionRecord& partition = found->second;
  COT_ASSIGN(const std::int64_t appended, store.OffsetToKeep(partition, since_ms, kAnySize));
  if (appended <= partition.start()) return appended;
  Request request;
  *request.mutable_partition() = streams::layout::ParsePartitionName(name);
  request.mutable_find_time()->set_time_ms(static_cast<std::int64_t>(since_ms));
  COT_ASSIGN(const Reply dated, store.Read(request));
  if (dated.offset() < 0 || dated.offset() >= appended) return appended;
  const bool unlimited = limits.timestamp_after_max_ms == std::numeric_limits<std::int64_t>::max();
  const auto ahead_ms =
      static_cast<std::uint64_t>(unlimited ? kKafkaAheadMaxMs : limits.timestamp_after_max_ms);
  COT_ASSIGN(const std::int64_t overdue,
             store.OffsetToKeep(partition, Before(since_ms, ahead_ms), kAnySize));
  return std::max(overdue, dated.offset());
}

bool HasRecordDueAfter(std::string_view batch, std::uint64_t date_ms) {
  const auto plain = streams::Decompressed(batch, kInflatedBytesMax);
  if (!plain) return false;
  streams::RecordReader records(*plain);
  while (const auto record = records.Next()) {
    if (streams::DueByHeader(*record) > date_ms) return true;
  }
  return false;
}
}  // namespace

runtime::Task<void> StreamKeyspaces::SpreadLeaders() {
  for (;;) {
    for (Duration waited{}; waited < kLook; waited += kGlance) {
      co_await runtime::Sleep(host_.world.executor(), kGlance);
      NoteReturns();
    }
    const placement::ClusterMapPtr map = host_.control.map();
    for (const auto& [name, keyspace] : map->keyspaces) {
      if (!keyspace::HoldsStreams(keyspace.promise)) continue;
      for (std::size_t i = 0; i < keyspace.shards.size(); ++i) {
        const placement::Shard& shard = keyspace.shards[i];
        StreamReplica* const here = host_.replica(shard.id);
        if (here == nullptr || !here->replica().status().leading) continue;
        const NodeId preferred = PreferredLeader(*map, shard, i);
        presences_.try_emplace(preferred, Presence{.left = !host_.shards.IsConnected(preferred)});
        if (preferred != host_.self && HasClients(preferred))
          co_await here->HandOver(preferred, host_.world.Now() + kWithin);
      }
    }
  }
}

runtime::Task<void> StreamKeyspaces::Chore::Pace(std::uint64_t backlog, std::string position) {
  if (failing) position.clear();
  return job.Pace(
      {.done = std::exchange(done, 0), .backlog = backlog, .position = std::move(position)});
}

runtime::Task<void> StreamKeyspaces::RunChore(runtime::JobSpec spec, Care care) {
  Chore chore{.job = runtime::Job(host_.world, std::move(spec))};
  for (;; ++chore.pass) {
    if (!chore.failing) chore.job.Idle({.done = std::exchange(chore.done, 0)});
    co_await runtime::Sleep(host_.world.executor(), kLook);
    Status all = Ok();
    const placement::ClusterMapPtr map = host_.control.map();
    for (const auto& [name, keyspace] : map->keyspaces) {
      if (!keyspace::HoldsStreams(keyspace.promise)) continue;
      for (const placement::Shard& shard : keyspace.shards) {
        StreamReplica* const here = host_.replica(shard.id);
        if (here == nullptr || !here->replica().status().leading) continue;
        const Status done = co_await LookAfter(&chore, care, shard.id);
        if (done || IsMisrouted(done.error())) continue;  // the next leader goes on
        host_.world.log().Info("streams", "upkeep: {}", Describe(done.error()));
        all = done;
      }
    }
    chore.failing = !all;
    if (!all) co_await chore.job.Retry(all.error());
  }
}

void StreamKeyspaces::NoteReturns() {
  const placement::ClusterMapPtr map = host_.control.map();
  // In a large cluster, only the nodes that SpreadLeaders has come across are watched.
  if (!map->large) {
    for (const auto& [id, node] : map->nodes) presences_.try_emplace(id);
  }
  for (auto& [id, known] : presences_) {
    const bool there = host_.shards.IsConnected(id);
    if (there && !known.there && known.left) known.back_at = host_.world.Now();
    known.left = known.left || (known.there && !there);
    known.there = there;
  }
}

bool StreamKeyspaces::HasClients(NodeId node) const {
  const auto known = presences_.find(node);
  return known != presences_.end() && known->second.there && host_.shards.IsConnected(node) &&
         known->second.back_at + kClientsBackWithin < host_.world.Now();
}

/// What cannot be done in one partition keeps nothing from the others.
runtime::Task<Status> StreamKeyspaces::LookAfter(Chore* chore, Care care, ShardId shard) {
  Status all = Ok();
  std::vector<std::string> names;
  std::vector<std::string> unknown;
  bool has_catalog = false;
  if (StreamReplica* const here = host_.replica(shard)) {
    has_catalog = !here->store().state().streams.empty();
    for (const auto& [name, partition] : here->store().state().partitions) names.push_back(name);
  }
  const placement::ClusterMapPtr map = host_.control.map();
  const placement::Keyspace* const keyspace = map->KeyspaceOf(shard);
  // The catalog lacks its streams, and the mark of its restore moves to another name.
  if (keyspace != nullptr && keyspace::IsStaged(keyspace->promise.name)) co_return all;
  // A restore that has swapped the keyspace in may have ended before it listed all streams.
  if (has_catalog && care == &StreamKeyspaces::Retain && keyspace != nullptr &&
      keyspace != Catalog::DefaultIn(*map)) {
    all = co_await PublishStreams(keyspace->promise.name, host_.world.Now() + kPublishWithin);
  }
  std::size_t seen = 0;
  for (const std::string& name : names) {
    if (seen++ % kPartitionsInTurn.value() == 0 || chore->done > 0) {
      co_await chore->Pace(names.size() - seen, fmt::format("shard {}, partition {} of {}",
                                                            shard.value, seen, names.size()));
    }
    if (keyspace != nullptr && host_.control.IsBeingRestored(keyspace->promise.name)) co_return all;
    const streams::Partition which = streams::layout::ParsePartitionName(name);
    const Catalog::Entry* const stream = catalog_.FindId(which.stream());
    if (stream == nullptr) {
      unknown.push_back(name);
      continue;
    }
    const Status done = co_await (this->*care)(chore, shard, name, stream->limits);
    if (done) continue;
    all = done;
    if (IsMisrouted(done.error()) || done.error().code == ErrorCode::kTimedOut) co_return all;
  }
  if (unknown.empty() || care != &StreamKeyspaces::Retain) co_return all;
  Status dropped = co_await DropUnknown(shard, std::move(unknown));
  co_return dropped ? all : dropped;
}

runtime::Task<Status> StreamKeyspaces::Retain(Chore* chore, ShardId shard, std::string name,
                                              streams::Limits limits) {
  const std::uint64_t now_ms = clock::MiddleMs(host_.world.WallNow());
  if (limits.deletes) COT_CO_TRY(co_await LetGo(chore, shard, name, limits, now_ms));
  if (limits.compacts) COT_CO_TRY(co_await Compact(chore, shard, std::move(name), now_ms));
  co_return Ok();
}

runtime::Task<Status> StreamKeyspaces::Expire(Chore* chore, ShardId shard, std::string name,
                                              streams::Limits /*limits*/) {
  const std::uint64_t now_ms = clock::MiddleMs(host_.world.WallNow());
  if (chore->pass % kLooksForOnce == 0) {
    COT_CO_TRY(co_await ForgetSilent(chore, shard, name, streams::kOnceProducers,
                                     Before(now_ms, streams::kOnceWithinMs)));
  }
  if (chore->pass % kLooksForSilence == 0)
    COT_CO_TRY(co_await ForgetSilent(chore, shard, name, 0, Before(now_ms, kSilentMs)));
  COT_CO_TRY(co_await ForgetTrimmedDead(chore, shard, name));
  // The stream that they go to may not respond, which must not end the pass.
  const Status moved = co_await MoveDead(chore, shard, std::move(name));
  if (!moved) host_.world.log().Info("streams", "dead letters: {}", Describe(moved.error()));
  co_return Ok();
}

/// Records that are too old or too many. A delayed message ages from when it is due. To find those
/// takes a read of all that expires, so it is done only for declared or consumed queues, and for
/// records that may be from version 11, whose senders declared nothing.
runtime::Task<Status> StreamKeyspaces::LetGo(Chore* chore, ShardId shard, std::string name,
                                             streams::Limits limits, std::uint64_t now_ms) {
  const auto bytes = static_cast<std::uint64_t>(limits.keep_bytes);  // -1: the greatest there is
  const auto keep_ms = static_cast<std::uint64_t>(limits.keep_ms);
  const streams::Partition which = streams::layout::ParsePartitionName(name);
  const Catalog::Entry* const stream = catalog_.FindId(which.stream());
  if (stream == nullptr) co_return Ok();
  const std::uint64_t since_ms =
      Before(Before(now_ms, keep_ms), streams::QueueLimitsOf(stream->info.settings).delay_ms);
  const bool declared = streams::IsDeclaredQueue(stream->info.settings);
  const auto by_age = [&]() -> Result<std::int64_t> {
    StreamReplica* const replica = host_.replica(shard);
    return replica == nullptr ? 0 : StartByAge(replica->store(), name, limits, since_ms);
  };
  COT_CO_ASSIGN(std::int64_t start, co_await storage::ReadWithoutBlocking(by_age));
  StreamReplica* const here = host_.replica(shard);
  if (here == nullptr) co_return Ok();
  const auto& partitions = here->store().state().partitions;
  const auto found = partitions.find(name);
  if (found == partitions.end()) co_return Ok();
  const std::int64_t first = found->second.start();
  const bool is_queue = declared || HasQueue(here->store().state(), found->second);
  const std::int64_t declared_from = found->second.declared_from();
  const bool marks = declared_from == 0;
  const bool must_mark = marks && found->second.written() > kUndeclaredBytesMax;
  // In a compacted partition this is an upper bound.
  const bool too_large = found->second.written() - found->second.dropped() > bytes;
  std::int64_t by_size = first;
  if (too_large && (limits.compacts || found->second.compacted_end() > first)) {
    COT_CO_ASSIGN(by_size, co_await MeasureSizeRetention(chore, shard, name, found->second, bytes));
  } else if (too_large) {
    COT_CO_ASSIGN(by_size, here->store().OffsetToKeep(found->second, 0, bytes));
  }
  start = std::max(start, by_size);
  const std::int64_t read_end =
      is_queue || declared_from == 0 ? start : std::min(start, declared_from);
  if (read_end > by_size) {
    bool delayed = false;
    const OnBatch expired = [&](std::string_view batch, const streams::BatchHead&,
                                bool aborted) -> runtime::Task<Result<bool>> {
      delayed = !aborted && HasRecordDueAfter(batch, Before(now_ms, keep_ms));
      co_return !delayed;
    };
    COT_CO_ASSIGN(const std::int64_t held,
                  co_await ForEachBatch(chore, shard, name, by_size, read_end, expired,
                                        /*committed_only=*/is_queue));
    if (is_queue || delayed) start = std::clamp(held, by_size, start);
  }
  if (start <= first && !must_mark) co_return Ok();
  Request request;
  *request.mutable_partition() = which;
  request.mutable_trim()->set_offset(start);
  request.mutable_trim()->set_delays_are_declared(marks);
  const Instant deadline = host_.world.Now() + kWithin;
  COT_CO_TRY(co_await AskHere(shard, std::move(request), deadline));
  chore->done += static_cast<std::uint64_t>(start - first);
  co_return Ok();
}

runtime::Task<Status> StreamKeyspaces::ForgetSilent(Chore* chore, ShardId shard, std::string name,
                                                    std::int64_t from, std::uint64_t before_ms) {
  for (std::int64_t after = from - 1;;) {
    StreamReplica* const here = host_.replica(shard);
    if (here == nullptr) co_return Ok();
    const auto& partitions = here->store().state().partitions;
    const auto found = partitions.find(name);
    if (found == partitions.end()) co_return Ok();
    COT_CO_ASSIGN(const auto silent,
                  here->store().SilentProducers(found->second, before_ms, after));
    if (!silent.empty()) {
      Request request;
      *request.mutable_partition() = streams::layout::ParsePartitionName(name);
      streams::ForgetProducers& forget = *request.mutable_forget_producers();
      forget.set_before_ms(before_ms);
      forget.mutable_producers()->Assign(silent.begin(), silent.end());
      const Instant deadline = host_.world.Now() + kWithin;
      COT_CO_TRY(co_await AskHere(shard, std::move(request), deadline));
      chore->done += silent.size();
    }
    if (after < 0) co_return Ok();
    co_await chore->Pace(0, fmt::format("shard {}, producer {}", shard.value, after));
  }
}

// A stream is in the list before anything is written to it, and its id is never another's. So what
// the newest list does not have was removed, unless a restore has yet to list it.
runtime::Task<Status> StreamKeyspaces::DropUnknown(ShardId shard, std::vector<std::string> names) {
  const Instant deadline = host_.world.Now() + kWithin;
  const placement::ClusterMapPtr map = host_.control.map();
  const placement::Keyspace* const home = map->KeyspaceOf(shard);
  if (home == nullptr || Catalog::DefaultIn(*map) == nullptr) co_return Ok();
  COT_CO_ASSIGN(const Catalog::Entries waiting,
                co_await UnpublishedIn(home->promise.name, deadline));
  if (!waiting.empty()) co_return Ok();
  if (home->promise.name == keyspace::kStreamKeyspace) {  // see ReplaceDefaultStreams
    COT_CO_TRY(co_await host_.control.Newest(deadline));
    const placement::ClusterMapPtr newest = host_.control.map();
    for (const auto& each : newest->keyspaces) {
      if (keyspace::IsStagedFor(each.first, keyspace::kStreamKeyspace)) co_return Ok();
    }
  }
  COT_CO_TRY(co_await CatchUp(deadline));
  Request request;
  for (std::size_t i = 0; i < names.size(); ++i) {
    const streams::Partition which = streams::layout::ParsePartitionName(names[i]);
    if (catalog_.FindId(which.stream()) == nullptr) {
      *request.mutable_drop()->add_partitions() = which;
      size_retentions_.erase(names[i]);
    }
    const int some = request.drop().partitions_size();
    if (some < kDroppedAtOnce && (some == 0 || i + 1 < names.size())) continue;
    COT_CO_TRY(co_await AskHere(shard, std::exchange(request, {}), host_.world.Now() + kWithin));
  }
  co_return Ok();
}

}  // namespace coterie::node
