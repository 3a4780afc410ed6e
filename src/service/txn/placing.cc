// Gives spans of a range keyspace a placement of their own.

#include <algorithm>
#include <iterator>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "keyspace/placement_rules.h"
#include "node/control/apply_placement.h"
#include "placement/confinement.h"
#include "resilience/backoff.h"
#include "service/txn/transactions.h"

namespace coterie::node {
namespace {

constexpr Duration kPlaceAttemptTimeout = 10s;
constexpr Duration kPlaceRetryAfter = 100ms;

/// What the shards of a span have once it is placed, as placement::SpanPlacement completes it.
keyspace::SharedPlacement CompletedSpanPlacement(const placement::Keyspace& keyspace,
                                                 keyspace::Placement wanted) {
  if (keyspace::IsDefault(wanted)) return {};
  if (wanted.confined_to.empty()) wanted.confined_to = keyspace.promise.placement.confined_to;
  return keyspace::SharedPlacement(std::move(wanted));
}

bool SpanHasPlacement(const placement::Keyspace& keyspace, const txn::Span& span,
                      const keyspace::SharedPlacement& wanted) {
  for (auto shard = std::prev(keyspace.shards.UpperBound(span.begin()));
       shard != keyspace.shards.end() && shard->begin < span.end(); ++shard) {
    if (shard->placement != wanted) return false;
  }
  return true;
}

/// One call of PlaceSpans. Each step follows from the newest map, so callers may run concurrently.
class SpanPlacer {
 public:
  SpanPlacer(const Transactions::Host& host, Ranges& ranges, std::string keyspace,
             keyspace::Placement placement, Instant deadline)
      : host_(host),
        ranges_(ranges),
        keyspace_(std::move(keyspace)),
        placement_(std::move(placement)),
        deadline_(deadline) {}

  runtime::Task<Status> Run(std::vector<txn::Span> spans) {
    COT_CO_ASSIGN(const std::vector<txn::Span> unplaced, FindUnplaced(spans));
    if (spans.empty() || !unplaced.empty()) COT_CO_TRY(co_await Validate());
    // A boundary that was there already may be merged away before its span is placed.
    for (bool placed = unplaced.empty(); !placed;) {
      Status done = co_await SplitAndPropose(&unplaced);
      placed = done.has_value();
      if (!placed &&
          (done.error().code != ErrorCode::kStaleEpoch || host_.world.Now() >= deadline_))
        co_return done;
      if (!placed) co_await runtime::Sleep(host_.world.executor(), kPlaceRetryAfter);
    }
    for (resilience::Backoff backoff(resilience::kRoutingRetry);;) {
      COT_CO_ASSIGN(const bool arrived, HaveArrived(spans));
      if (arrived) co_return Ok();
      const Instant next = host_.world.Now() + backoff.Next();
      if (next >= deadline_) {
        co_return Fail(ErrorCode::kTimedOut, "the shards have not moved to their data centers yet");
      }
      co_await runtime::SleepUntil(host_.world.executor(), next);
    }
  }

 private:
  Result<const placement::Keyspace*> FindIn(const placement::ClusterMap& map) const {
    const placement::Keyspace* const found = map.Find(keyspace_);
    if (found == nullptr) return Fail(ErrorCode::kNoKeyspace, keyspace_);
    if (found->promise.partition == keyspace::Partition::kRange) return found;
    return Fail(ErrorCode::kUnimplemented,
                "Keyspace '" + keyspace_ + "' is not partitioned by range.");
  }

  Result<std::vector<txn::Span>> FindUnplaced(std::vector<txn::Span> spans) const {
    const placement::ClusterMapPtr map = host_.control.map();
    COT_ASSIGN(const placement::Keyspace* const keyspace, FindIn(*map));
    const keyspace::SharedPlacement wanted = CompletedSpanPlacement(*keyspace, placement_);
    std::erase_if(spans,
                  [&](const txn::Span& span) { return SpanHasPlacement(*keyspace, span, wanted); });
    return spans;
  }

  Result<bool> HaveArrived(const std::vector<txn::Span>& spans) const {
    const placement::ClusterMapPtr map = host_.control.map();
    COT_ASSIGN(const placement::Keyspace* const keyspace, FindIn(*map));
    const keyspace::SharedPlacement wanted = CompletedSpanPlacement(*keyspace, placement_);
    return std::ranges::all_of(spans, [&](const txn::Span& span) {
      return SpanHasPlacement(*keyspace, span, wanted) &&
             (!wanted ||
              placement::IsSpanWithinConfinement(*map, *keyspace, span.begin(), span.end()));
    });
  }

  /// The control group checks the same, but only after the splits.
  runtime::Task<Status> Validate() {
    if (keyspace::IsDefault(placement_)) co_return Ok();
    COT_CO_TRY(co_await host_.control.Newest(deadline_));
    const placement::ClusterMapPtr map = host_.control.map();
    COT_CO_ASSIGN(const placement::Keyspace* const keyspace, FindIn(*map));
    COT_CO_TRY(placement::SpanPlacement(*map, *keyspace, placement_));
    co_return Ok();
  }

  runtime::Task<Status> SplitAndPropose(const std::vector<txn::Span>* spans) {
    // A shard does not split while it moves, so all boundaries come first.
    for (const txn::Span& span : *spans) {
      COT_CO_TRY(co_await SplitAt(span.begin()));
      COT_CO_TRY(co_await SplitAt(span.end()));
    }
    for (const txn::Span& span : *spans) COT_CO_TRY(co_await Propose(&span));
    co_return Ok();
  }

  runtime::Task<Status> SplitAt(std::string key) {
    const placement::ClusterMapPtr map = host_.control.map();
    COT_CO_ASSIGN(const placement::Keyspace* const before, FindIn(*map));
    if (before->ShardOf(key).begin == key) co_return Ok();
    Status split = co_await ranges_.ChangeBorder(keyspace_, key, /*merge=*/false, deadline_);
    if (split || split.error().code != ErrorCode::kInvalidArgument) co_return split;
    // Another caller may have been faster.
    COT_CO_TRY(co_await host_.control.Newest(deadline_));
    const placement::ClusterMapPtr newest = host_.control.map();
    COT_CO_ASSIGN(const placement::Keyspace* const after, FindIn(*newest));
    if (after->ShardOf(key).begin == key) co_return Ok();
    co_return split;
  }

  runtime::Task<Status> Propose(const txn::Span* span) {
    std::optional<keyspace::Placement> own;
    if (!keyspace::IsDefault(placement_)) own = placement_;
    txn::Request request;
    request.mutable_change()->set_command(
        PlaceSpanCommand(keyspace_, span->begin(), span->end(), own).SerializeAsString());
    const Instant until = std::min(deadline_, host_.world.Now() + kPlaceAttemptTimeout);
    COT_CO_TRY(co_await host_.shards.Call(ShardId(0), std::move(request), {.deadline = until}));
    co_return Ok();
  }

  const Transactions::Host& host_;
  Ranges& ranges_;
  const std::string keyspace_;
  const keyspace::Placement placement_;
  const Instant deadline_;
};

}  // namespace

runtime::Task<Status> Transactions::PlaceSpans(std::string keyspace, std::vector<txn::Span> spans,
                                               keyspace::Placement placement, Instant deadline) {
  SpanPlacer placer(host_, *this, std::move(keyspace), std::move(placement), deadline);
  co_return co_await placer.Run(std::move(spans));
}

}  // namespace coterie::node
