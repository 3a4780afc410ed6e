#include "service/feeds/cells_feed.h"

#include <algorithm>
#include <utility>

#include "clock/wall_interval.h"
#include "placement/hash_range.h"
#include "runtime/at_once.h"
#include "service/feeds/mutants.h"

namespace coterie::node {

using leaderless::ChangesRequest;
using runtime::Task;

namespace {

constexpr Duration kLook = 50ms;
constexpr Duration kAnswerWithin = 5s;  // a replica may have to hear first what was told before
/// An offset at which nothing happens for so long may be too old one day.
constexpr std::uint64_t kStillMs = 61'000;
/// Offsets are numbered from 1 while all that is there is told, and by time from then on.
constexpr std::uint64_t kAnyTimeMs = 1'000'000'000;

/// Gives a position one entry for each shard. Both halves of a split continue from the entry of the
/// shard that they came from. Errors: kFeedPosition; kStaleEpoch: it is of a later map.
Status FollowSplits(const placement::Keyspace& keyspace, std::vector<ShardPosition>& positions) {
  const placement::ShardList& shards = keyspace.shards;
  const bool has_hashes = positions.back().first_hash != 0;
  if (!has_hashes && positions.size() != keyspace.promise.shards &&
      positions.size() != shards.size()) {
    return Fail(ErrorCode::kFeedPosition, "of another number of shards");
  }
  if (!has_hashes && !placement::HasSplit(shards)) return Ok();
  const auto first_of = [&](std::size_t i) {
    return has_hashes || i == 0 ? positions[i].first_hash
                                : i * ((UINT64_MAX / positions.size()) + 1);
  };
  std::vector<ShardPosition> followed;
  followed.reserve(shards.size());
  std::size_t from = 0;
  for (std::size_t i = 0; i < shards.size(); ++i) {
    const placement::HashRange range = placement::HashRangeOf(shards, i);
    if (from + 1 < positions.size() && first_of(from + 1) == range.first) ++from;
    if (from + 1 < positions.size() && first_of(from + 1) <= range.last) {
      return Fail(ErrorCode::kStaleEpoch, "this node has not seen a split that the position has");
    }
    followed.push_back(positions[from]);
    followed.back().first_hash = range.first;
  }
  positions = std::move(followed);
  return Ok();
}

/// No replica serves a shard for a moment after its creation or its split, although none has
/// failed.
bool IsBetweenMaps(const Error& error) {
  return error.code == ErrorCode::kNotReplica || error.code == ErrorCode::kStaleEpoch;
}

}  // namespace

CellsFeed::CellsFeed(runtime::World& world, ShardClient& shards, std::string keyspace, From from,
                     Render render)
    : world_(world),
      directory_(shards.directory()),
      shards_(shards),
      keyspace_(std::move(keyspace)),
      render_(std::move(render)),
      position_(from.position.value_or(CellsPosition{.shard = from.shard})),
      start_(from.start || (from.offset && from.offset->at < kAnyTimeMs)),
      offset_(std::move(from.offset)),
      since_ms_(from.since_ms),
      resolves_(from.resolves) {}

Task<Result<feed::Page>> CellsFeed::Next(std::size_t bytes, Instant until) {
  if (position_.shards.empty()) COT_CO_TRY(co_await Begin());
  for (;;) {
    const std::uint64_t began_ms = clock::MiddleMs(world_.DateNow());
    Round round{.bytes = bytes};
    COT_CO_TRY(co_await AskAll(&round));
    CellsPosition from = position_;
    feed::Page page;
    const bool more = Take(round, page);
    if (page.changes_size() > 0) Place(page, std::move(from));
    if (!more && !round.failure) caught_up_ms_ = began_ms;
    const bool over = !more && world_.Now() >= until;
    if (page.changes().empty() && over && round.failure) {
      co_return std::unexpected(std::move(*round.failure));
    }
    if (page.changes().empty() && offset_ && caught_up_ms_ > offset_->at + kStillMs) {
      *offset_ = {.shard = offset_->shard, .at = caught_up_ms_};
    }
    if (!page.changes().empty() || over) {
      page.set_next(Text());
      if (resolves_) page.set_resolved_ms(caught_up_ms_);
      co_return page;
    }
    const Instant again = std::min(until, world_.Now() + (more ? Duration::zero() : kLook));
    co_await runtime::SleepUntil(world_.executor(), again);
  }
}

std::string CellsFeed::Text() const { return offset_ ? ToText(*offset_) : ToText(position_); }

/// What each shard's replicas have by now; by an offset, what all of them had then.
Task<Status> CellsFeed::Begin() {
  Round round{.since_ms = offset_ && !start_ ? offset_->at : ChangesRequest::kNow};
  if (since_ms_ != 0) round.since_ms = since_ms_;
  COT_CO_TRY(co_await AskAll(&round));
  if (round.failure) co_return std::unexpected(std::move(*round.failure));
  position_.shards.resize(round.told.size());
  const placement::ShardList& shards = round.keyspace->shards;
  for (std::size_t i = 0; placement::HasSplit(shards) && i < shards.size(); ++i) {
    position_.shards[i].first_hash = placement::HashRangeOf(shards, i).first;
  }
  feed::Page none;
  Take(round, none);
  for (ShardPosition& shard : position_.shards) {
    if (start_) shard.scan.emplace();
  }
  co_return Ok();
}

/// Errors: those after which there is nothing more to be had. Others are in the round.
Task<Status> CellsFeed::AskAll(Round* round) {
  const Round unasked = *round;
  const Instant give_up = world_.Now() + kAnswerWithin;
  const auto ask = [&](std::size_t i) { return AskShard(round, i); };
  for (;;) {
    const View view = directory_.Find(keyspace_);
    if (view.keyspace == nullptr ||
        placement::IdentityOf(*view.keyspace).value != position_.shard) {
      co_return Fail(ErrorCode::kNoKeyspace, keyspace_);
    }
    Status followed =
        position_.shards.empty() ? Ok() : FollowSplits(*view.keyspace, position_.shards);
    if (followed) {
      const std::size_t count = view.keyspace->shards.size();
      if (round->bytes > 0) round->bytes = (round->bytes / count) + 1;
      round->keyspace = view.keyspace;
      round->told.resize(count);
      round->rendered.resize(count);
      co_await runtime::ForEachAtOnce(&world_.executor(), count, count, &ask);
    } else {
      round->failure = std::move(followed.error());
    }
    if (!round->failure) co_return Ok();
    if (IsOver(*round->failure)) co_return std::unexpected(std::move(*round->failure));
    if (!IsBetweenMaps(*round->failure) || world_.Now() >= give_up) co_return Ok();
    *round = unasked;
    co_await runtime::Sleep(world_.executor(), kLook);
  }
}

Task<void> CellsFeed::AskShard(Round* round, std::size_t i) {
  const placement::Shard& shard = round->keyspace->shards[i];
  ChangesRequest request{.shard = shard.id, .since_ms = round->since_ms, .bytes = round->bytes};
  if (!position_.shards.empty()) {
    const ShardPosition& at = position_.shards[i];
    request.told = at.told;
    if (!COT_FEED_MUTANT(kTrustPlace)) request.seen = at.seen;
    request.scan = at.scan;
  }
  auto told = co_await AskAny(&shard, leaderless::Encode(request));
  for (std::size_t n = 0; told && n < told->changes.size(); ++n) {
    const Status rendered =
        render_(*round->keyspace, told->changes[n], request.scan.has_value(), round->rendered[i]);
    if (!rendered) told = std::unexpected(rendered.error());
  }
  if (told) {
    round->told[i] = std::move(*told);
  } else if (!round->failure || !IsOver(*round->failure)) {
    round->failure = std::move(told.error());
  }
}

/// One replica after the other. What most of them keep no more, and none of the others can tell, is
/// taken for gone.
Task<Result<leaderless::ChangesReply>> CellsFeed::AskAny(const placement::Shard* shard,
                                                         std::string request) {
  std::size_t behind = 0;
  std::optional<Error> other;
  const auto is_final = [&](const Error& error) {
    if (error.code == ErrorCode::kFeedBehind) {
      ++behind;
    } else {
      other = error;
    }
    return error.code == ErrorCode::kFeedPosition;
  };
  // The replica that responded last comes first: it need not wait for what it has reported.
  ShardClient::ReplicaRead read{.method = Method::kCellChanges,
                                .body = std::move(request),
                                .timeout = kAnswerWithin,
                                .is_final = is_final};
  const auto answer = co_await shards_.CallAnyReplica(shard->id, std::move(read));
  if (answer) {
    auto told = leaderless::DecodeChangesReply(*answer);
    if (!told) co_return Fail(ErrorCode::kMalformed, "changes");
    co_return std::move(*told);
  }
  if (other) co_return std::unexpected(std::move(*other));
  if (behind * 2 > shard->replicas.size()) co_return Fail(ErrorCode::kFeedBehind);
  co_return Fail(ErrorCode::kTooFewReplicas, "no replica can be reached");
}

/// Whether there is more at once.
bool CellsFeed::Take(Round& round, feed::Page& page) {
  bool more = false;
  for (std::size_t i = 0; i < round.told.size(); ++i) {
    if (!round.told[i]) continue;
    leaderless::ChangesReply& reply = *round.told[i];
    ShardPosition& at = position_.shards[i];
    const bool scanned = at.scan.has_value();
    at.told = std::move(reply.told);
    at.seen.Join(reply.seen);
    at.scan = std::move(reply.scan);
    more = more || reply.more || (scanned && !at.scan);
    for (feed::Change& change : round.rendered[i]) {
      change.set_shard(round.keyspace->shards[i].id.value);
      *page.add_changes() = std::move(change);
    }
  }
  const auto earlier = [](const feed::Change& a, const feed::Change& b) {
    return std::pair<std::uint64_t, std::string_view>(a.at(), a.key()) <
           std::pair<std::uint64_t, std::string_view>(b.at(), b.key());
  };
  std::sort(page.mutable_changes()->begin(), page.mutable_changes()->end(), earlier);
  return more;
}

/// Who goes on from one of them, and not from the last, is told again what came with it; but of
/// nothing an older value.
void CellsFeed::Place(feed::Page& page, CellsPosition from) {
  for (std::size_t i = 0; i < from.shards.size(); ++i) {
    from.shards[i].seen = position_.shards[i].seen;
  }
  const std::string again = offset_ ? "" : ToText(from);
  if (offset_ && caught_up_ms_ > offset_->at) {
    *offset_ = {.shard = offset_->shard, .at = caught_up_ms_};
  }
  for (feed::Change& change : *page.mutable_changes()) {
    if (offset_) offset_->SetNumber(offset_->number() + 1);
    change.set_position(offset_ ? ToText(*offset_) : again);
  }
  page.mutable_changes()->rbegin()->set_position(Text());
}

}  // namespace coterie::node
