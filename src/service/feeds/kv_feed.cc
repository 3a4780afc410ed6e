#include "service/feeds/kv_feed.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "base/knob.h"
#include "model/kv/client_view.h"
#include "model/redis/keys/key_record.h"
#include "node/kind/kv_keyspace.h"
#include "node/route/directory.h"
#include "service/feeds/mutants.h"

namespace coterie::node {

using runtime::Task;

namespace {

constexpr Duration kPatience = 5s;
constexpr Duration kLook = 1s;  // much less than a replica that has left stays
constexpr std::size_t kPageBytes = 256u << 10;
constexpr std::size_t kScannedAtOnce = 1000;
constexpr Knob kSkippedAtOnce("feed_snapshot_skips", 1U << 20, 16);
const std::string kNoEnd(1, '\0');  // as etcd's range_end

std::uint32_t MarkOf(const mvccpb::Event& event) {
  const std::uint32_t seed = Crc32c(event.kv().key(), event.type() == mvccpb::Event::PUT ? 1 : 0);
  return std::max(Crc32c(event.kv().value(), seed), 1u);
}

Error Judged(Error error) {
  if (error.code != ErrorCode::kCompacted) return error;
  return {ErrorCode::kFeedBehind, Outcome::kNotApplied, "compacted at revision " + error.message};
}

/// A scan of the Redis model shows its collections after all strings, none of which has this
/// prefix.
constexpr std::string_view kCollectionScanMark("\0redis/~", 8);

struct CollectionScan {
  std::string head;         ///< the record at which it goes on
  std::uint64_t taken = 0;  ///< changes of that collection
};

std::string EncodeCollectionScan(std::string_view head, std::uint64_t taken) {
  std::string out(kCollectionScanMark);
  PutVarint(out, taken);
  out += head;
  return out;
}

std::optional<CollectionScan> CollectionScanOf(const Position& position) {
  if (!position.scan || !position.scan->starts_with(kCollectionScanMark)) return std::nullopt;
  std::string_view rest = std::string_view(*position.scan).substr(kCollectionScanMark.size());
  const auto taken = GetVarint(rest);
  if (!taken || rest.empty()) return std::nullopt;
  return CollectionScan{.head = std::string(rest), .taken = *taken};
}

}  // namespace

KvFeed::KvFeed(runtime::World& world, const Directory& directory, std::string keyspace,
               Position from, bool forgets)
    : world_(world),
      directory_(directory),
      name_(std::move(keyspace)),
      keyspace_(world, directory, name_),
      forgets_(forgets),
      position_(std::move(from)),
      buffer_(world_, runtime::MemoryConsumer::kBackground),
      wake_(world_.executor()) {}

void KvFeed::Tell(feed::Change change) {
  change.set_shard(position_.shard);
  change.set_position(ToText(position_));
  ready_.push_back(std::move(change));
}

Task<Result<feed::Page>> KvFeed::Next(std::size_t bytes, Instant until) {
  if (position_.at == 0) COT_CO_TRY(co_await Begin());
  for (;;) {
    // If this fails, the history that was kept so far is still served.
    if (ready_.empty()) std::ignore = co_await keyspace_.KeepHistory(world_.Now() + kLook);
    if (ready_.empty() && position_.scan) COT_CO_TRY(co_await Scan());
    if (ready_.empty() && !position_.scan) COT_CO_TRY(co_await Follow(until));
    if (!ready_.empty() || world_.Now() >= until) break;
    co_await runtime::Yield(world_.executor());
  }
  // An empty page would tell a Kafka consumer that it has reached the end of the topic.
  if (snapshot_ && ready_.empty()) {
    co_return Fail(ErrorCode::kOverloaded, "the feed is still seeking its position");
  }
  feed::Page page;
  page.set_next(ToText(position_));
  for (std::size_t taken = 0; !ready_.empty() && taken < bytes; ready_.pop_front()) {
    taken += ready_.front().ByteSizeLong();
    page.set_next(ready_.front().position());
    *page.add_changes() = std::move(ready_.front());
  }
  std::size_t kept = 0;
  for (const feed::Change& change : ready_) {
    kept += sizeof(change) + change.key().size() + change.before().size() + change.after().size();
  }
  buffer_.Resize(kept);
  co_return page;
}

/// Nothing that was acknowledged before is told as a change.
Task<Status> KvFeed::Begin() {
  COT_CO_TRY(co_await keyspace_.KeepHistory(world_.Now() + kPatience));
  COT_CO_TRY(co_await keyspace_.ReadBarrier({.deadline = world_.Now() + kPatience}));
  COT_CO_ASSIGN(const KvStatus here, keyspace_.status());
  position_.at = static_cast<std::uint64_t>(here.revision);
  position_.given = Position::kAll;
  co_return Ok();
}

Task<Status> KvFeed::Scan() {
  COT_CO_ASSIGN(const KvStatus here, keyspace_.status());
  if (here.redis_model && CollectionScanOf(position_)) co_return co_await ScanCollections();
  scanning_.revision = static_cast<kv::Revision>(position_.at);
  KvScan rest{.key = position_.scan->empty() ? kNoEnd : *position_.scan,
              .range_end = kNoEnd,
              .bytes_max = kPageBytes};
  auto step = co_await keyspace_.ScanSome(std::move(rest), scanning_, kScannedAtOnce);
  if (!step) co_return std::unexpected(Judged(step.error()));
  scanning_ = std::move(step->progress);
  for (auto& [key, value] : step->items) {
    position_.scan = key + '\0';
    feed::Change change;
    change.set_at(position_.at);
    change.set_key(std::move(key));
    change.set_after(std::move(value));
    change.set_scanned(true);
    Tell(std::move(change));
  }
  if (!scanning_.done) co_return Ok();
  if (here.redis_model) {
    position_.scan = EncodeCollectionScan(redis::ordered::kHeaderPrefix, 0);
    scanning_ = {};
    co_return co_await ScanCollections();
  }
  EndScan();
  co_return Ok();
}

Task<Status> KvFeed::ScanCollections() {
  if (backlog_.empty() && !scanning_.done) {
    scanning_.revision = static_cast<kv::Revision>(position_.at);
    KvScan rest{.key = CollectionScanOf(position_).value_or(CollectionScan()).head,
                .range_end = kNoEnd,
                .bytes_max = kPageBytes};
    auto step = co_await keyspace_.ScanCollections(std::move(rest), scanning_,
                                                   kv::CollectionRecords::kHeads);
    if (!step) co_return std::unexpected(Judged(step.error()));
    scanning_ = std::move(step->progress);
    for (auto& [record, head] : step->items) {
      std::vector<kv::StoredChange> created;
      created.push_back(
          {.revision = scanning_.revision, .record = record, .after = std::move(head)});
      backlog_.push_back({.strings = {},
                          .collections = CollectionChanges(std::move(created)),
                          .revision = position_.at,
                          .head = record,
                          .begun = true});
    }
  }
  COT_CO_TRY(co_await ReadBacklog());
  if (backlog_.empty() && scanning_.done) EndScan();
  co_return Ok();
}

void KvFeed::EndScan() {
  position_.scan.reset();
  if (!ready_.empty()) ready_.back().set_position(ToText(position_));
}

// The strings of a revision come first, so that they have the same positions as in version 11.
void KvFeed::AddToBacklog(kv::Watcher::Events events) {
  std::map<kv::Revision, kv::Watcher::Events> revisions;
  for (mvccpb::Event& event : events.events) {
    auto& strings = revisions[event.kv().mod_revision()].events;
    strings.push_back(std::move(event));
  }
  for (kv::StoredChange& change : events.collections) {
    auto& collections = revisions[change.revision].collections;
    collections.push_back(std::move(change));
  }
  for (auto& [revision, own] : revisions) {
    const auto at = static_cast<std::uint64_t>(revision);
    if (known_ && at == position_.at && position_.given == Position::kAll) continue;
    CollectionChanges collections(std::exchange(own.collections, {}));
    backlog_.push_back(
        {.strings = std::move(own), .collections = std::move(collections), .revision = at});
  }
}

Task<Status> KvFeed::ReadBacklog() {
  constexpr std::size_t kStepCostBytes = 512;  // also bounds the steps that find nothing
  for (std::size_t bytes = 0; !backlog_.empty() && bytes < kPageBytes; bytes += kStepCostBytes) {
    Unread& unread = backlog_.front();
    if (!unread.begun) {
      const Position before = position_;
      COT_CO_TRY(Take(unread.strings, /*caught_up=*/true));
      if (position_.number() < before.number()) position_ = before;  // it is within the collections
      unread.place = unread.strings.events.size();
      unread.strings = {};
      unread.begun = true;
    }
    auto changes = co_await unread.collections.Next(&keyspace_);
    if (!changes) co_return std::unexpected(Judged(changes.error()));
    for (feed::Change& change : *changes) {
      bytes += change.ByteSizeLong();
      const bool is_last = unread.collections.done() && &change == &changes->back();
      TakeCollectionChange(unread, std::move(change), is_last);
    }
    if (unread.collections.done()) {
      if (!position_.scan) {
        position_ = {.shard = position_.shard, .at = unread.revision, .given = Position::kAll};
      }
      backlog_.pop_front();
    } else {
      co_await runtime::Yield(world_.executor());
    }
  }
  co_return Ok();
}

Task<Status> KvFeed::AwaitBacklog(Instant until) {
  for (;;) {
    COT_CO_TRY(co_await ReadBacklog());
    if (!ready_.empty()) co_return Ok();
    co_await runtime::Yield(world_.executor());
    if (backlog_.empty() || world_.Now() >= until) co_return Ok();
  }
}

void KvFeed::TakeCollectionChange(Unread& unread, feed::Change change, bool is_last) {
  const std::uint64_t place = ++unread.place;
  if (const auto scan = CollectionScanOf(position_)) {
    if (scan->head == unread.head && place <= scan->taken) return;
    position_.scan = EncodeCollectionScan(unread.head, place);
    change.set_scanned(true);
  } else {
    // The last change ends the revision, or an idle Kafka consumer would reread it with each fetch.
    const std::uint32_t given =
        is_last ? Position::kAll
                : static_cast<std::uint32_t>(std::min<std::uint64_t>(place, Position::kAll - 1));
    if (unread.revision == position_.at && (is_last ? given : place) <= position_.given) return;
    // Raft loses no committed change, so the position needs no mark.
    position_ = {.shard = position_.shard, .at = unread.revision, .given = given};
  }
  change.set_at(unread.revision);
  Tell(std::move(change));
}

Result<bool> KvFeed::IsWithinSnapshot(const KvStatus& here) {
  const auto at = static_cast<kv::Revision>(position_.at);
  if (!here.redis_model || at != here.compact_revision || position_.given == Position::kAll ||
      position_.mark != 0) {
    return false;
  }
  const auto first =
      keyspace_.Watch({.key = kNoEnd, .range_end = kNoEnd, .start = at}, wake_)->Poll(1);
  if (!first) return std::unexpected(Judged(first.error()));
  return first->events.empty() || first->events.front().kv().mod_revision() > at;
}

Task<Status> KvFeed::ReadSnapshot(Instant until) {
  auto& found = snapshot_->ready_;
  std::size_t skipped = 0;
  while (ready_.empty() && world_.Now() < until) {
    co_await runtime::Yield(world_.executor());
    if (found.size() <= 1 && snapshot_->position_.scan) COT_CO_TRY(co_await snapshot_->Scan());
    const bool complete = !snapshot_->position_.scan;
    // One record stays behind, because the position of the last one must end the revision.
    for (; found.size() > (complete ? 0U : 1U); found.pop_front()) {
      const bool is_last = found.size() == 1;
      if (skipped == kSkippedAtOnce.value()) co_return Ok();
      ++snapshot_place_;
      if (!is_last && snapshot_place_ <= position_.given) {
        ++skipped;
        continue;
      }
      position_.given = is_last ? Position::kAll : std::min(snapshot_place_, Position::kAll - 1);
      Tell(std::move(found.front()));
    }
    if (complete) {
      position_.given = Position::kAll;
      snapshot_.reset();
      break;
    }
  }
  co_return Ok();
}

bool KvFeed::Watches(const KvStatus& here) const {
  return watcher_ != nullptr && watched_ == here.instance && term_ == here.term;
}

Task<Status> KvFeed::Watch() {
  watcher_.reset();
  COT_CO_ASSIGN(KvStatus here, keyspace_.status());
  const auto at = static_cast<kv::Revision>(position_.at);
  if (at > here.revision) {  // this replica may lag
    COT_CO_TRY(co_await keyspace_.ReadBarrier({.deadline = world_.Now() + kPatience}));
    COT_CO_ASSIGN(here, keyspace_.status());
    const bool there = at <= here.revision || COT_FEED_MUTANT(kTrustPlace);
    if (!there) co_return Fail(ErrorCode::kFeedPosition, "that revision is not there");
  }
  COT_CO_ASSIGN(const bool within_snapshot, IsWithinSnapshot(here));
  if (within_snapshot) {
    Position start = position_;
    start.scan.emplace();
    snapshot_ = std::make_unique<KvFeed>(world_, directory_, name_, std::move(start), forgets_);
    co_return Ok();
  }
  watched_ = here.instance;
  term_ = here.term;
  known_ = position_.mark == 0 || COT_FEED_MUTANT(kTrustPlace);
  used_ = world_.Now();
  watcher_ = keyspace_.Watch({.key = kNoEnd,
                              .range_end = kNoEnd,
                              .start = at,
                              .prev_kv = true,
                              .client_view = true,
                              .collections = true},
                             wake_);
  if (scope_.empty()) scope_.Spawn(LetGo());
  co_return Ok();
}

/// No watcher may outlive its store, which stays for longer than this after its replica has left.
Task<void> KvFeed::LetGo() {
  while (world_.Now() < used_ + 2 * kLook) {
    co_await runtime::SleepUntil(world_.executor(), used_ + 2 * kLook);
  }
  watcher_.reset();
}

Task<Status> KvFeed::Follow(Instant until) {
  if (!backlog_.empty()) {
    COT_CO_TRY(co_await AwaitBacklog(world_.Now() + kLook));
    if (!ready_.empty() || !backlog_.empty()) co_return Ok();
  }
  COT_CO_ASSIGN(const KvStatus before, keyspace_.status());
  if (static_cast<kv::Revision>(position_.at) < before.compact_revision) snapshot_.reset();
  if (!snapshot_ && (forgets_ || !Watches(before))) COT_CO_TRY(co_await Watch());
  if (snapshot_) {
    COT_CO_TRY(co_await ReadSnapshot(world_.Now() + kLook));
    if (snapshot_ || !ready_.empty()) co_return Ok();
    COT_CO_TRY(co_await Watch());
  }
  const Instant look = std::min(until, world_.Now() + kLook);
  for (;;) {
    const auto here = keyspace_.status();
    if (!here || !Watches(*here)) co_return Ok();
    used_ = world_.Now();
    COT_CO_TRY(Poll(here->compact_revision));
    if (!backlog_.empty()) {
      COT_CO_TRY(co_await AwaitBacklog(look + kLook));
      if (!ready_.empty() || world_.Now() >= look + kLook) co_return Ok();
      continue;  // the watcher may have gone meanwhile
    }
    if (here->redis_model) SkipHiddenChanges();
    if (!ready_.empty()) co_return Ok();
    if (watcher_->pending()) {
      if (here->redis_model && world_.Now() >= look + kLook) co_return Ok();
      co_await runtime::Yield(world_.executor());
    } else {
      if (world_.Now() >= look) co_return Ok();
      co_await wake_.WaitUntil(look);
    }
  }
}

Status KvFeed::Poll(kv::Revision compacted) {
  // The replica may have such events at hand, but not what was there before them.
  if (static_cast<kv::Revision>(position_.at) < compacted) {
    watcher_.reset();
    return Fail(ErrorCode::kFeedBehind, "compacted at revision " + std::to_string(compacted));
  }
  auto events = watcher_->Poll(kPageBytes);
  if (events && !events->collections.empty()) {
    AddToBacklog(std::move(*events));
    return Ok();
  }
  Status taken = events ? Take(*events, !watcher_->pending())
                        : Status(std::unexpected(Judged(events.error())));
  if (!taken) watcher_.reset();
  return taken;
}

// Otherwise compaction would pass the position of a consumer that has missed nothing.
void KvFeed::SkipHiddenChanges() {
  const auto synced = static_cast<std::uint64_t>(watcher_->synced_to());
  if (known_ && synced > position_.at)
    position_ = {.shard = position_.shard, .at = synced, .given = Position::kAll};
}

// The watch begins with the revision of the last change that was taken.
Status KvFeed::Take(const kv::Watcher::Events& events, bool caught_up) {
  Position told = position_;
  std::uint32_t place = 0;
  for (const mvccpb::Event& event : events.events) {
    const auto revision = static_cast<std::uint64_t>(event.kv().mod_revision());
    place = revision == told.at ? place + 1 : 1;
    told.at = revision;
    told.given = std::min(place, Position::kAll - 1);
    told.mark = MarkOf(event);
    if (revision == position_.at && std::min(place, Position::kAll) <= position_.given) {
      known_ = known_ || (place == position_.given && told.mark == position_.mark);
      continue;
    }
    if (!known_) break;
    position_ = told;
    feed::Change change;
    change.set_at(revision);
    change.set_key(event.kv().key());
    if (event.has_prev_kv()) change.set_before(event.prev_kv().value());
    if (event.type() == mvccpb::Event::PUT) change.set_after(event.kv().value());
    Tell(std::move(change));
  }
  const bool looked = caught_up || !events.events.empty();
  if (looked && !known_) return Fail(ErrorCode::kFeedPosition, "another change is there");
  // Of all changes of a revision it is known now which is the last.
  if (told.at == position_.at) position_ = std::move(told);
  return Ok();
}

}  // namespace coterie::node
