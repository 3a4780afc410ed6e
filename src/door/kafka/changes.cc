// What changes in keyspaces, as topics that can only be read.
#include "door/kafka/changes.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <iterator>

#include "base/knob.h"
#include "clock/wall_interval.h"
#include "door/common/change_json.h"
#include "door/kafka/call.h"
#include "keyspace/data_model.h"
#include "keyspace/files.h"
#include "keyspace/traits.h"
#include "model/streams/batch.h"
#include "model/streams/records.h"
#include "node/route/kv_reactor.h"
#include "placement/hash_range.h"
#include "service/feeds/position.h"
#include "service/files/caller.h"
#include "service/files/feed_filter.h"

namespace coterie::door::kafka {

using node::KeyspaceOfChanges;
using node::StreamPartition;
using runtime::Task;

namespace {

constexpr Knob kPageBytes("kafka_change_bytes", 256u << 10, 64);
constexpr std::int64_t kNoTime = -1;
/// What can be read for sure of a keyspace that keeps its history as long as usual.
constexpr std::uint64_t kHistoryMs = 9 * 60 * 1000;
constexpr Duration kLook = 200ms;
/// An offset at which nothing happens for so long may be too old one day: clients are moved on.
constexpr std::uint64_t kStillMs = 60'000;
constexpr Duration kOffsetRefusedFor = 60s;

std::int64_t OffsetAt(std::uint64_t at) {
  return static_cast<std::int64_t>(at << node::kChangesAtBits);
}

keyspace::Model ModelOf(const node::View& view) {
  return keyspace::TraitsOf(view.keyspace->promise).model;
}

/// Its changes are numbered by time; else by revision.
bool IsByTime(const node::View& view) { return ModelOf(view) != keyspace::Model::kKv; }

/// The Redis model stores its changes only on request, and the consumer is about to need them.
Task<Result<node::KvStatus>> StatusWithHistory(const node::KvClient* replica, Instant deadline) {
  COT_CO_TRY(co_await replica->KeepHistory(deadline));
  co_return replica->status();
}

std::unexpected<Error> ReadOnly() {
  return Fail(ErrorCode::kPermissionDenied, "A keyspace's changes can only be read.");
}

bool LacksOwnOffset(const feed::Change& change) {
  constexpr std::uint64_t kCountMask = node::Position::kAll;
  return (node::NumberOfPosition(change.position()) & kCountMask) == kCountMask - 1;
}

/// After kOffsetOutOfRange, a client would silently reset its offset.
std::unexpected<Error> OutOfOffsets() {
  return Fail(ErrorCode::kQuota, "The topic has no offsets for the next changes.");
}

/// Changes as batches: those whose offsets follow each other are together.
class Batches {
 public:
  void Add(std::string_view keyspace, const feed::Change& change) {
    const std::int64_t offset =
        static_cast<std::int64_t>(node::NumberOfPosition(change.position())) - 1;
    if (offset < next_) return;  // it is told under another change's position
    if (offset != next_) End();
    if (texts_.empty()) base_ = offset;
    next_ = offset + 1;
    texts_.push_back(
        {change.key(), ChangeJson(keyspace, change),
         change.time_ms() == 0 ? kNoTime : static_cast<std::int64_t>(change.time_ms())});
  }
  /// A batch of nothing, so that clients go on behind `next`.
  void MoveTo(std::int64_t next) {
    const streams::NewRecord none{.time_ms = kNoTime};
    std::string batch = streams::WithRecords(streams::MakeBatch({&none, 1}), "", 0, 0);
    streams::PlaceBatch(batch, next - 1, 0);
    bytes_ += batch;
    next_ = next;
  }
  std::string Take() {
    End();
    return std::move(bytes_);
  }
  std::int64_t next() const { return next_; }

 private:
  struct Text {
    std::string key;
    std::string value;
    std::int64_t time_ms;
  };
  void End() {
    if (texts_.empty()) return;
    std::vector<streams::NewRecord> records;
    for (const Text& text : texts_) {
      records.push_back({.key = text.key, .value = text.value, .time_ms = text.time_ms});
    }
    std::string batch = streams::MakeBatch(records);
    streams::PlaceBatch(batch, base_, 0);
    bytes_ += batch;
    texts_.clear();
  }

  std::vector<Text> texts_;
  std::int64_t base_ = 0;
  std::int64_t next_ = 0;
  std::string bytes_;
};

}  // namespace

node::View ChangeTopics::Followed(std::string_view topic) const {
  const std::string_view name = KeyspaceOfChanges(topic);
  node::View view = directory_.Find(name);
  if (name.empty() || view.keyspace == nullptr) return {};
  const keyspace::Traits& traits = keyspace::TraitsOf(view.keyspace->promise);
  // What an appointed leader acknowledges may go with it, and its offsets would be given anew.
  const bool lasts = traits.model == keyspace::Model::kRanges ||
                     traits.agreement == keyspace::Agreement::kNone ||
                     (traits.model == keyspace::Model::kKv && !traits.appointed);
  return lasts && !keyspace::IsShardedRedis(view.keyspace->promise) ? view : node::View();
}

const node::StreamInfo* ChangeTopics::Find(std::string_view name) const {
  if (KeyspaceOfChanges(name).empty()) return streams_.Find(name);
  const node::View view = Followed(name);
  if (view.keyspace == nullptr) return nullptr;
  node::StreamInfo& info = found_[std::string(name)];
  info.name = name;
  info.id = node::IdOfChanges(*view.keyspace);
  return &info;
}

/// Any node can tell them, but only one with a replica knows where a single log begins and ends.
node::StreamPlace ChangeTopics::PlaceOf(const StreamPartition& partition) const {
  const std::string_view keyspace = KeyspaceOfChanges(partition.stream);
  if (keyspace.empty()) return streams_.PlaceOf(partition);
  const node::View view = Followed(partition.stream);
  const bool here = view.keyspace == nullptr || feeds_ == nullptr || IsByTime(view) ||
                    directory_.IsOpen(*view.keyspace, view.keyspace->shards.front());
  const NodeId node =
      here ? directory_.self() : view.keyspace->shards.front().replicas.front().node;
  return {.leader = node, .epoch = Term(1), .replicas = {node}};
}

Task<Result<node::StreamInfo>> ChangeTopics::Create(node::StreamInfo wanted, std::string keyspace,
                                                    Instant deadline) {
  if (!KeyspaceOfChanges(wanted.name).empty()) co_return ReadOnly();
  auto made = co_await streams_.Create(std::move(wanted), std::move(keyspace), deadline);
  co_return made;
}

Task<Result<ChangeTopics::Appended>> ChangeTopics::AppendShared(StreamPartition partition,
                                                                Buffer batch, Instant deadline) {
  if (!KeyspaceOfChanges(partition.stream).empty()) {
    return []() -> Task<Result<Appended>> { co_return ReadOnly(); }();
  }
  return streams_.AppendShared(std::move(partition), std::move(batch), deadline);
}

Task<Result<ChangeTopics::Extent>> ChangeTopics::ExtentOf(StreamPartition partition,
                                                          Instant deadline) {
  if (KeyspaceOfChanges(partition.stream).empty()) {
    auto extent = co_await streams_.ExtentOf(std::move(partition), deadline);
    co_return extent;
  }
  const node::View view = Followed(partition.stream);
  if (view.keyspace == nullptr || partition.number != 0) co_return Fail(ErrorCode::kNoStream);
  Extent extent{.epoch = Term(1)};
  if (IsByTime(view)) {
    const std::uint64_t now_ms = clock::MiddleMs(world_.DateNow());
    // Replicas that merge begin with all that is there.
    const bool merges = ModelOf(view) != keyspace::Model::kRanges;
    extent.start = merges ? 0 : OffsetAt(now_ms - kHistoryMs);
    extent.end = OffsetAt(now_ms);
  } else {
    const auto status = [deadline](const node::KvClient& replica) {
      return StatusWithHistory(&replica, deadline);
    };
    const auto here = co_await node::RunAtKvReplica<node::KvStatus>(
        &world_, &directory_, view.keyspace->promise.name, deadline, status);
    if (!here) co_return Fail(ErrorCode::kNotLeader);
    const kv::Revision begin = std::max<kv::Revision>(here->compact_revision, 1);
    extent.start = OffsetAt(static_cast<std::uint64_t>(begin));
    // Behind all of the last revision: of the next one there is nothing that could be followed.
    extent.end = OffsetAt(static_cast<std::uint64_t>(here->revision) + 1) - 1;
  }
  extent.stable = extent.end;
  co_return extent;
}

Status ChangeTopics::CutWhereOffsetsEnd(const node::View& view, std::int64_t from,
                                        feed::Page& page) {
  // The other models count on into the next millisecond.
  if (IsByTime(view) && ModelOf(view) != keyspace::Model::kRanges) return Ok();
  auto& changes = *page.mutable_changes();
  const auto first = std::ranges::find_if(changes, LacksOwnOffset);
  if (first == changes.end()) return Ok();
  const std::uint64_t at = node::NumberOfPosition(first->position()) >> node::kChangesAtBits;
  const std::int64_t resume = OffsetAt(at + 1) - (IsByTime(view) ? 0 : 1);
  std::int64_t refused = from;
  if (first != changes.begin()) {
    page.set_next(std::prev(first)->position());
    refused = static_cast<std::int64_t>(node::NumberOfPosition(page.next()));
  }
  changes.erase(first, changes.end());
  refused_until_[{placement::IdentityOf(*view.keyspace), refused}] =
      world_.Now() + kOffsetRefusedFor;
  // The response to a fetch has no room for a message.
  world_.log().Warn("kafka",
                    "The topic of keyspace '{}' stops at offset {}, because one transaction or the "
                    "initial data has more than {} records. Read the data with `coterie feed`, and "
                    "move the consumer to offset {}.",
                    view.keyspace->promise.name, refused, node::Position::kAll - 2, resume);
  if (changes.empty()) return OutOfOffsets();
  return Ok();
}

Task<Result<ChangeTopics::SharedRead>> ChangeTopics::FetchChanges(const Call* call,
                                                                  StreamPartition partition,
                                                                  std::int64_t from,
                                                                  std::size_t bytes) {
  const node::View view = Followed(partition.stream);
  if (view.keyspace == nullptr || partition.number != 0) co_return Fail(ErrorCode::kNoStream);
  const std::string& keyspace = view.keyspace->promise.name;
  const ShardId identity = placement::IdentityOf(*view.keyspace);
  std::erase_if(refused_until_,
                [now = world_.Now()](const auto& one) { return one.second <= now; });
  if (refused_until_.contains({identity, from})) co_return OutOfOffsets();
  std::string position = fmt::format("{}-{}", identity.value, from);
  if (ModelOf(view) == keyspace::Model::kRanges) position += node::kWithoutFilling;
  const Instant began = world_.Now();
  auto page = co_await feeds_->Read(keyspace, std::move(position),
                                    std::clamp<std::size_t>(bytes, 1, kPageBytes.value()), began);
  if (!page && node::IsOver(page.error())) co_return Fail(ErrorCode::kOffsetOutOfRange);
  if (!page) co_return std::unexpected(page.error());
  COT_CO_TRY(CutWhereOffsetsEnd(view, from, *page));
  const auto next = static_cast<std::int64_t>(node::NumberOfPosition(page->next()));
  // A consumer must pass a full page without records, such as one of index entries. Otherwise it
  // would fetch that page forever.
  bool must_advance =
      ModelOf(view) == keyspace::Model::kRanges && next > OffsetAt(page->resolved_ms());
  // The same goes for a long run of revisions that show nothing, such as those that free a deleted
  // Redis collection.
  if (!IsByTime(view)) must_advance = world_.Now() - began >= kLook;
  if (keyspace == keyspace::kFilesKeyspace) {
    must_advance = must_advance || !page->changes().empty();  // they may all be hidden
    const files::Caller caller = call->FileCaller();
    COT_CO_ASSIGN(*page, co_await files::VisibleEvents(files_, &caller, std::move(*page)));
  } else if (!call->BypassesPolicies(keyspace)) {
    COT_CO_ASSIGN(*page,
                  co_await feed_guard_.Check(&world_, &directory_, keyspace, std::move(*page)));
  }
  Batches batches;
  for (const feed::Change& change : page->changes()) batches.Add(keyspace, change);
  if (page->changes().empty() && next - from > (must_advance ? 0 : OffsetAt(kStillMs)))
    batches.MoveTo(next);
  SharedRead read{.batches = BufferChain(batches.Take()),
                  .extent = {.start = 0, .epoch = Term(1)},
                  .aborted = {}};
  read.extent.end = read.extent.stable = std::max(from, batches.next());
  co_return read;
}

Task<void> ChangeTopics::AwaitMore(std::vector<std::pair<StreamPartition, std::int64_t>> from,
                                   Instant until) {
  const auto is_stream = [](const auto& one) {
    return KeyspaceOfChanges(one.first.stream).empty();
  };
  const auto changes = std::ranges::partition(from, is_stream);
  if (!changes.empty()) until = std::min(until, world_.Now() + kLook);
  from.erase(changes.begin(), changes.end());
  if (from.empty()) {
    co_await runtime::SleepUntil(world_.executor(), until);
  } else {
    co_await streams_.AwaitMore(std::move(from), until);
  }
}

Task<Result<ChangeTopics::Timed>> ChangeTopics::FindTime(StreamPartition partition,
                                                         std::int64_t time_ms, Instant deadline) {
  if (KeyspaceOfChanges(partition.stream).empty()) {
    auto found = co_await streams_.FindTime(std::move(partition), time_ms, deadline);
    co_return found;
  }
  const node::View view = Followed(partition.stream);
  const bool timed = view.keyspace != nullptr && IsByTime(view);
  const auto now_ms = static_cast<std::int64_t>(clock::MiddleMs(world_.DateNow()));
  if (!timed || time_ms < 0 || time_ms >= now_ms) co_return Timed{};
  co_return Timed{.offset = OffsetAt(static_cast<std::uint64_t>(time_ms)), .time_ms = time_ms};
}

}  // namespace coterie::door::kafka
