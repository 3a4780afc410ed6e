// Measures a range shard: the size of a span, and the key at which the shard is split.

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "model/ranges/layout.h"
#include "node/shards/range_group.h"
#include "storage/nonblocking_read.h"
#include "txn/routes.h"

namespace coterie::node {

namespace {
constexpr Duration kSurveyAwaited = 200ms;
constexpr Duration kSurveyValidFor = 10s;

/// The engine estimates in whole blocks, so the records of a small span are counted instead.
Result<std::uint64_t> BytesOfRecords(const ranges::Store& store, const std::string& begin,
                                     const std::string& end) {
  constexpr std::uint64_t kCountedBytesMax = 1U << 20U;
  const auto record = store.engine().Iterate(begin, end);
  std::uint64_t bytes = 0;
  std::uint64_t records = 0;
  for (record->SeekToFirst(); record->Valid(); record->Next()) {
    bytes += record->key().size() + record->value().size();
    if (bytes > kCountedBytesMax || ++records > store.records_max())
      return std::max(bytes, store.engine().ApproximateBytes(begin, end));
  }
  COT_TRY(record->status());
  return bytes;
}

/// Just after a large commit, most of its rows are still intents.
Result<std::uint64_t> StoredBytesOf(const ranges::Store& store, const txn::Span& span) {
  COT_ASSIGN(const std::uint64_t versions,
             BytesOfRecords(store, kv::layout::KeyPrefix(span.begin()),
                            ranges::layout::VersionsEnd(span.end())));
  COT_ASSIGN(const std::string first, store.FirstIntentIn(span));
  if (first.empty()) return versions;
  COT_ASSIGN(const std::uint64_t intents, BytesOfRecords(store, ranges::layout::IntentKey(first),
                                                         ranges::layout::IntentsEnd(span.end())));
  return versions + intents;
}
}  // namespace

runtime::Task<Result<txn::Reply>> RangeGroup::Measure(txn::Span span) {
  COT_CO_ASSIGN(const std::uint64_t bytes,
                co_await storage::ReadWithoutBlocking([&] { return StoredBytesOf(store_, span); }));
  txn::Reply reply;
  reply.set_bytes(bytes);
  if (store_.frozen() || !store_.Has(span.begin()) ||
      txn::FirstEnd(span.end(), store_.end()) != span.end()) {
    reply.set_result(txn::Reply::MOVED);
    reply.set_map(store_.map());
  }
  co_return reply;
}

// Under load a survey takes longer than a request waits, so a later request takes its result.
runtime::Task<txn::Reply> RangeGroup::Halve(Instant deadline) {
  const Instant now = world_.Now();
  if (!surveying_ && (surveyed_at_ == Instant() || now > surveyed_at_ + kSurveyValidFor)) {
    surveying_ = true;
    middle_.clear();
    scope_.Spawn(Survey());
  }
  deadline = std::min(deadline, now + kSurveyAwaited);
  while (surveying_ && world_.Now() < deadline) (void)co_await settled_.WaitUntil(deadline);
  txn::Reply reply;
  if (surveying_ || std::exchange(surveyed_at_, Instant()) == Instant()) co_return reply;
  std::string middle = std::exchange(middle_, {});
  reply.set_indivisible(middle.empty());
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
