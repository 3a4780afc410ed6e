// Finds the key at which a range shard that has grown too large is split.

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "node/shards/range_group.h"
#include "storage/nonblocking_read.h"

namespace coterie::node {

namespace {
constexpr Duration kSurveyAwaited = 200ms;
constexpr Duration kSurveyValidFor = 10s;
}  // namespace

// Under load a survey takes longer than a request waits, so a later request takes its result.
runtime::Task<txn::Reply> RangeGroup::Halve(Instant deadline) {
  const Instant now = world_.Now();
  if (!surveying_ && (middle_.empty() || now > surveyed_at_ + kSurveyValidFor)) {
    surveying_ = true;
    middle_.clear();
    scope_.Spawn(Survey());
  }
  deadline = std::min(deadline, now + kSurveyAwaited);
  while (surveying_ && world_.Now() < deadline) (void)co_await settled_.WaitUntil(deadline);
  txn::Reply reply;
  std::string middle = std::exchange(middle_, {});
  if (middle > store_.begin() && store_.Has(middle)) reply.set_next(std::move(middle));
  co_return reply;
}

runtime::Task<void> RangeGroup::Survey() {
  // The shard goes on growing until it is split, so any backlog is urgent.
  runtime::Job job(world_, {.kind = runtime::JobKind::kStatistics,
                            .subject = fmt::format("range shard {}", shard_.value),
                            .urgent_backlog = 1});
  ranges::Store::Survey walk;
  for (;;) {
    ranges::Store::Survey further;
    const auto done = co_await storage::ReadWithoutBlocking([&] {
      further = walk;  // a cache miss leaves it half changed
      return store_.GoOn(further);
    });
    const std::uint64_t step_bytes = std::max<std::uint64_t>(further.bytes - walk.bytes, 1);
    walk = std::move(further);
    if (!done) co_return replica().OnDamage(done.error());
    if (*done) break;
    const std::uint64_t left_bytes = store_.bytes() - std::min(store_.bytes(), walk.bytes);
    const std::uint64_t records = store_.records_max();
    co_await job.Pace({.done = records, .backlog = (1 + (left_bytes / step_bytes)) * records});
  }
  middle_ = ranges::Store::MiddleOf(walk);
  surveyed_at_ = world_.Now();
  surveying_ = false;
  settled_.NotifyAll();
}

}  // namespace coterie::node
