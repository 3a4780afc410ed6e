#include "service/feeds/range_feed.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/prefix_end.h"
#include "clock/hybrid_source.h"
#include "clock/wall_interval.h"
#include "node/kind/ranges.h"
#include "resilience/backoff.h"
#include "runtime/at_once.h"
#include "service/feeds/mutants.h"

namespace coterie::node {

using runtime::Task;

namespace {

// Few transactions take longer, and those that do are a little later for it.
constexpr std::uint64_t kLagMs = 200;
constexpr std::uint64_t kWindowMs = 100;  // at least
constexpr Duration kClockPoll = 20ms;
constexpr Duration kAnswerWithin = 5s;  // one that is asked first may have to look at all its keys
constexpr Duration kPatience = 10s;
constexpr Duration kSettleWithin = 1s;
// A replica that is cut off hears of no write, so an idle feed takes a window this often.
constexpr Duration kQuietMax = 5s;
constexpr Duration kShardWatchFor = 10s;
constexpr std::uint32_t kSmallFeedPageBytes = 16U << 10;
constexpr const char* kFeedBlockedText = "A prepared or committing transaction is in the way.";

/// The cluster's: what became of transactions and sagas.
bool IsOwn(std::string_view key) { return key.starts_with('\0'); }
constexpr const char* kAfterOwnKeys = "\1";

std::uint64_t TimeOf(std::uint64_t ms) { return clock::MakeHybridTime(ms, 0).value; }

bool IsSelected(const Position& position, std::string_view key) {
  return std::ranges::any_of(position.prefixes,
                             [key](const std::string& prefix) { return key.starts_with(prefix); });
}

/// The first span from `key` on that the position selects; nullopt: there is none.
std::optional<ScanPart> SelectedFrom(const Position& position, const std::string& key) {
  if (position.prefixes.empty()) return ScanPart{.begin = key, .end = ""};
  for (const std::string& prefix : position.prefixes) {
    if (key < prefix || key.starts_with(prefix))
      return ScanPart{.begin = std::max(key, prefix), .end = PrefixEnd(prefix)};
  }
  return std::nullopt;
}

/// The time that a feed at `position_ms` may follow changes up to: `date_ms`, unless the position
/// shows that the keyspace's timestamps run ahead of the date (clock/hybrid_source.h). Then a
/// leader is asked what time it is there.
Task<std::uint64_t> PresentMs(runtime::World* world, Ranges* ranges, std::string keyspace,
                              std::uint64_t position_ms, std::uint64_t date_ms) {
  if (position_ms <= date_ms + clock::kHybridLeadMaxMs) co_return date_ms;
  const auto reader = ranges->Begin(keyspace, {}, world->Now() + kSettleWithin);
  if (!reader) co_return date_ms;
  const auto read = co_await (*reader)->Get(std::string(1, '\0'));
  co_return read ? clock::PhysicalMs((*reader)->at()) : date_ms;
}

}  // namespace

RangeFeed::RangeFeed(runtime::World& world, ShardClient& shards, std::string keyspace,
                     Position from, RangeFeedOptions options)
    : world_(world),
      directory_(shards.directory()),
      shards_(shards),
      keyspace_(std::move(keyspace)),
      options_(std::move(options)),
      position_(std::move(from)),
      taken_(COT_FEED_MUTANT(kRepeat) ? 0 : position_.given),
      buffer_(world, runtime::MemoryConsumer::kBackground),
      watch_ended_(world.executor()) {}

Result<std::shared_ptr<const txn::Routes>> RangeFeed::RoutesNow() {
  const View view = directory_.Find(keyspace_);
  if (view.keyspace == nullptr || view.keyspace->shards.front().id.value != position_.shard) {
    return Fail(ErrorCode::kNoKeyspace, keyspace_);
  }
  if (routes_ != nullptr && routes_map_ == view.map->version) return routes_;
  routes_ = std::make_shared<const txn::Routes>(view.keyspace->shards);
  routes_map_ = view.map->version;
  return routes_;
}

Task<Result<feed::Page>> RangeFeed::Next(std::size_t bytes, Instant until) {
  if (position_.at == 0) COT_CO_TRY(co_await Begin());
  if (position_.scan) {
    auto scanned = co_await Scan();
    co_return scanned;
  }
  feed::Page page;
  page.set_from(ToText(position_));
  for (std::size_t taken = 0; taken < bytes;) {
    if (merge_.over()) {
      if (window_ms_ > position_.at) AdvanceTo(window_ms_);
      if (page.changes_size() > 0) break;
      if (quiet_) co_await AwaitWrite(until);
      COT_CO_ASSIGN(const bool begun, co_await BeginWindow(until));
      if (!begun) break;
      quiet_ = true;
    }
    if (small_pages_ && taken >= kSmallFeedPageBytes) break;
    const Status told = co_await AskHungry();
    if (!told && page.changes_size() > 0) break;  // the next call says so, if it is still so
    if (!told) co_return std::unexpected(told.error());
    for (auto change = merge_.Next(); change; change = merge_.Next()) {
      quiet_ = false;
      if (WidenAt(*change)) break;
      if (!Number(*change)) continue;
      taken += change->ByteSizeLong();
      *page.add_changes() = std::move(*change);
      if (taken >= bytes) break;
    }
  }
  buffer_.Resize(merge_.bytes());
  page.set_next(ToText(position_));
  page.set_resolved_ms(position_.at);
  co_return page;
}

bool RangeFeed::Follows(const txn::Routes& routes, const placement::Shard& shard) const {
  const std::optional<ScanPart> span = SelectedFrom(position_, shard.begin);
  const std::string end = routes.EndOf(shard.begin);
  return span && (end.empty() || span->begin < end);
}

bool RangeFeed::WidenAt(const feed::Change& change) {
  const std::vector<std::string>& prefixes = position_.prefixes;
  if (uncounted_ || prefixes.empty() || !change.key().starts_with(prefixes.front())) return false;
  const std::uint64_t ms = clock::PhysicalMs(clock::HybridTime(change.at()));
  if (ms != position_.at) AdvanceTo(ms);
  taken_ = position_.given;
  uncounted_ = 0;
  merge_ = Merge();
  merge_.Begin(*routes_, TimeOf(ms), TimeOf(window_ms_));
  return true;
}

void RangeFeed::AdvanceTo(std::uint64_t ms) {
  position_.at = ms;
  position_.given = taken_ = 0;
  if (std::exchange(uncounted_, std::nullopt)) position_.prefixes.clear();
}

bool RangeFeed::Number(feed::Change& change) {
  const std::uint64_t ms = clock::PhysicalMs(clock::HybridTime(change.at()));
  if (ms != position_.at) AdvanceTo(ms);
  if (taken_ > 0) {
    if (uncounted_ && !IsSelected(position_, change.key())) {
      ++*uncounted_;
    } else {
      --taken_;
    }
    return false;
  }
  if (const auto others = std::exchange(uncounted_, std::nullopt)) {
    position_.given += *others;
    position_.prefixes.clear();
  }
  position_.given = std::min(position_.given + 1, Position::kAll - 1);
  change.set_time_ms(ms);
  change.set_position(ToText(position_));
  return options_.internal || !IsOwn(change.key());
}

// Each shard's replica notes from now on what is written, so that the first window need not be
// looked for. What is later than all that was written before is a change.
Task<Status> RangeFeed::Begin() {
  std::uint64_t begin_ms = clock::MiddleMs(world_.DateNow());
  std::uint64_t latest_ms = 0;
  COT_CO_ASSIGN(const auto routes, RoutesNow());
  for (const placement::Shard& part : routes->shards) {
    if (!Follows(*routes, part)) continue;
    const auto found = co_await Call(part.id, feed::Wanted(), kSettleWithin);
    if (!found) continue;
    const std::uint64_t known_ms = clock::PhysicalMs(clock::HybridTime(found->at())) + 1;
    if (known_ms < begin_ms + kLagMs) begin_ms = std::max(begin_ms, known_ms);
    latest_ms = std::max(latest_ms, known_ms);
  }
  position_.at = co_await PresentMs(&world_, directory_.ranges(), keyspace_, latest_ms, begin_ms);
  co_return Ok();
}

Task<Result<feed::Page>> RangeFeed::Scan() {
  Ranges* const ranges = directory_.ranges();
  const clock::HybridTime at(TimeOf(position_.at) - 1);
  COT_CO_ASSIGN(const auto routes, RoutesNow());
  for (;;) {
    const WallInterval wall = clock::TrustedWall(world_.WallNow(), world_.DateNow());
    const std::uint64_t now_ms =
        co_await PresentMs(&world_, ranges, keyspace_, position_.at, clock::MiddleMs(wall));
    if (now_ms > position_.at) break;
    co_await runtime::Sleep(world_.executor(), kClockPoll);
  }
  COT_CO_ASSIGN(const auto reader,
                ranges->Begin(keyspace_, {.as_of = at}, world_.Now() + kPatience));
  // A position quotes a key, and those of a view's state have values of its sources.
  if (!options_.internal && *position_.scan < kAfterOwnKeys) position_.scan = kAfterOwnKeys;
  const std::optional<ScanPart> rest = SelectedFrom(position_, *position_.scan);
  Result<ScanPage> scanned = ScanPage();
  if (rest) scanned = co_await reader->ScanSome(*rest);
  if (!scanned && scanned.error().code == ErrorCode::kBeforeHistory)
    co_return Fail(ErrorCode::kFeedBehind);
  if (!scanned) co_return std::unexpected(std::move(scanned.error()));
  ScanPage& items = *scanned;
  feed::Page page;
  page.set_from(ToText(position_));
  for (txn::Item& item : items.items) {
    position_.scan = item.key() + '\0';
    feed::Change& change = *page.add_changes();
    change.set_at(at.value);
    change.set_time_ms(clock::PhysicalMs(at));
    change.set_shard(routes->ShardOf(item.key()).value);
    change.set_key(std::move(*item.mutable_key()));
    change.set_after(std::move(*item.mutable_value()));
    change.set_scanned(true);
    change.set_position(ToText(position_));
  }
  if (items.next.empty() && rest) items.next = rest->end;
  position_.scan = std::move(items.next);
  if (position_.scan->empty()) position_.scan.reset();
  page.set_next(ToText(position_));
  if (page.changes_size() > 0) page.mutable_changes()->rbegin()->set_position(page.next());
  co_return page;
}

Task<Result<bool>> RangeFeed::BeginWindow(Instant until) {
  for (;;) {
    const std::uint64_t now_ms = co_await PresentMs(
        &world_, directory_.ranges(), keyspace_, position_.at, clock::MiddleMs(world_.DateNow()));
    const std::uint64_t over_ms = now_ms - kLagMs;
    if (over_ms >= position_.at + kWindowMs) {
      COT_CO_ASSIGN(const auto routes, RoutesNow());
      const std::vector<std::string>& prefixes = position_.prefixes;
      const std::uint64_t from = TimeOf(position_.at);
      const ScanPart first = SelectedFrom(position_, "").value_or(ScanPart());
      merge_.Begin(*routes, from, TimeOf(over_ms), first.begin, first.end);
      for (std::size_t i = 1; i < prefixes.size(); ++i)
        merge_.AddSpan(*routes, from, prefixes[i], PrefixEnd(prefixes[i]));
      window_ms_ = over_ms;
      co_return true;
    }
    if (world_.Now() >= until) co_return false;
    const std::uint64_t left_ms = position_.at + kWindowMs - over_ms;
    const Instant over = world_.Now() + std::chrono::milliseconds(left_ms);
    co_await runtime::SleepUntil(world_.executor(), std::min(until, over));
  }
}

Task<void> RangeFeed::AwaitWrite(Instant until) {
  until = std::min(until, world_.Now() + kQuietMax);
  for (written_ = false; !written_ && world_.Now() < until;) {
    const auto routes = RoutesNow();
    if (!routes) co_return;
    for (const placement::Shard& part : (*routes)->shards) {
      if (!Follows(**routes, part) || !watched_.insert(part.id).second) continue;
      feed::Wanted wanted;
      wanted.set_begin(part.begin);
      wanted.set_end((*routes)->EndOf(part.begin));
      wanted.set_at(TimeOf(position_.at));
      wanted.set_wait_ms(kShardWatchFor / 1ms);
      scope_.Spawn(WatchShard(part.id, std::move(wanted)));
    }
    if (!written_) std::ignore = co_await watch_ended_.WaitUntil(until);
  }
}

Task<void> RangeFeed::WatchShard(ShardId shard, feed::Wanted wanted) {
  const auto found = co_await Call(shard, std::move(wanted), kShardWatchFor + kAnswerWithin);
  written_ = written_ || !found || found->at() != 0;
  watched_.erase(shard);
  watch_ended_.NotifyAll();
}

Task<Status> RangeFeed::AskHungry() {
  const std::vector<Merge::Part*> hungry = merge_.Hungry();
  if (hungry.empty()) co_return Ok();
  buffer_.Resize(merge_.bytes());
  small_pages_ = !buffer_.TryGrowOptional(hungry.size() * merge_.WantedOf(*hungry[0]).bytes());
  std::optional<Error> failure;
  const auto ask = [&](std::size_t i) { return AskFor(hungry[i], &failure); };
  co_await runtime::ForEachAtOnce(&world_.executor(), hungry.size(), hungry.size(), &ask);
  buffer_.Resize(merge_.bytes());
  if (failure) co_return std::unexpected(std::move(*failure));
  co_return Ok();
}

Task<void> RangeFeed::AskFor(Merge::Part* part, std::optional<Error>* failure) {
  const Instant began = world_.Now();
  const Instant patience = began + kPatience;
  for (resilience::Backoff backoff(resilience::kRoutingRetry);;) {
    auto told = co_await AskOnce(part);
    if (told && *told) break;
    // Reading the keys of a prepared transaction can succeed without deciding it.
    if (told && options_.fails_if_blocked && world_.Now() >= began + kSettleWithin)
      told = Fail(ErrorCode::kContended, kFeedBlockedText);
    const bool late = world_.Now() >= patience;
    if (told && late) told = Fail(ErrorCode::kTimedOut, "transactions before are not over");
    const bool blocked =
        options_.fails_if_blocked && !told && told.error().code == ErrorCode::kContended;
    if (!told && (late || blocked || IsOver(told.error()))) {
      *failure = std::move(told.error());
      break;
    }
    co_await runtime::Sleep(world_.executor(), backoff.Next());
  }
}

Task<Result<bool>> RangeFeed::AskOnce(Merge::Part* part) {
  COT_CO_ASSIGN(const auto routes, RoutesNow());
  if (merge_.Divide(*part, *routes)) co_return true;
  const ShardId shard = routes->ShardOf(part->begin);
  feed::Wanted wanted = merge_.WantedOf(*part);
  if (small_pages_) wanted.set_bytes(std::min(wanted.bytes(), kSmallFeedPageBytes));
  COT_CO_ASSIGN(feed::Found found, co_await Call(shard, std::move(wanted), kAnswerWithin));
  if (found.blocked_size() > 0) {
    std::vector<std::string> keys(found.blocked().begin(), found.blocked().end());
    const bool settled = co_await Settle(std::move(keys));
    if (!settled && options_.fails_if_blocked)
      co_return Fail(ErrorCode::kContended, kFeedBlockedText);
    co_return false;
  }
  if (found.map() > directory_.map()->version) {
    (void)co_await directory_.changed().WaitUntil(world_.Now() + kSettleWithin);
  }
  if (found.map() != 0) co_return false;
  for (feed::Change& change : *found.mutable_changes()) change.set_shard(shard.value);
  merge_.Take(*part, std::move(found));
  co_return true;
}

Task<Result<feed::Found>> RangeFeed::Call(ShardId shard, feed::Wanted wanted, Duration timeout) {
  ShardClient::ReplicaRead read{.method = Method::kRangeChanges,
                                .body = wanted.SerializeAsString(),
                                .timeout = timeout,
                                .local_first = true,
                                .is_final = IsOver};
  COT_CO_ASSIGN(const std::string answer, co_await shards_.CallAnyReplica(shard, std::move(read)));
  feed::Found found;
  if (!found.ParseFromString(answer)) co_return Fail(ErrorCode::kMalformed, "changes");
  co_return found;
}

/// Reading them decides about transactions whose coordinators are gone, and hurries the others.
Task<bool> RangeFeed::Settle(std::vector<std::string> keys) {
  const clock::HybridTime at(TimeOf(window_ms_) - 1);
  const auto reader =
      directory_.ranges()->Begin(keyspace_, {.as_of = at}, world_.Now() + kSettleWithin);
  if (!reader) co_return false;
  const auto read = co_await (*reader)->GetMany(std::move(keys));
  co_return read.has_value();
}

}  // namespace coterie::node
