#include "node/shards/quota_watch.h"

#include <algorithm>
#include <utility>

#include "base/knob.h"
#include "model/kv/redis_model.h"
#include "node/settings/full.h"
#include "resilience/backoff.h"
#include "runtime/jobs.h"
#include "storage/nonblocking_read.h"

namespace coterie::node {

namespace {
constexpr Knob kQuotaCountRecords("quota_count_records", 1'000, 64);
// For the backlog of a count, since the number of keys is what it has to find out.
constexpr std::uint64_t kAssumedKeyBytes = 128;
constexpr std::size_t kBytesPerStep = 256u << 10;
constexpr Duration kLook = 1s;
/// The condition ends when so much is used: it does not come and go with every key.
constexpr double kOver = 0.95;
const std::string kAll(1, '\0');  // from the first key, and to the last one
}  // namespace

QuotaWatch::QuotaWatch(runtime::World& world, std::string keyspace, kv::Store& store,
                       RaftReplica& replica)
    : world_(world),
      keyspace_(std::move(keyspace)),
      store_(store),
      replica_(replica),
      changed_(world.executor()),
      told_(world.metrics().AddSource([this](MetricSamples& out) {
        if (!count_) return;
        for (const QuotaSetting& setting : QuotaSettings()) {
          const double used = UsedOf(count_->quota(), count_->use(), setting);
          if (used > 0) out.Add(Metric::kQuotaUsed, used, {keyspace_, setting.name});
        }
      })) {
  replica_.SetAdmission([this] {
    ReadTotals();
    return count_ ? count_->Check(world_.Now()) : Ok();
  });
  scope_.Spawn(Loop());
}

QuotaWatch::~QuotaWatch() {
  scope_.Cancel();
  replica_.SetAdmission(nullptr);
  world_.Clear(ConditionKind::kQuota, keyspace_);
}

void QuotaWatch::Set(const Quota& quota) {
  if (quota == quota_) return;
  quota_ = quota;
  if (count_) count_->Set(quota);
  Judge();
}

std::optional<QuotaUse> QuotaWatch::use() const {
  return count_ ? std::optional(count_->use()) : std::nullopt;
}

void QuotaWatch::Judge() {
  double used = 0;
  for (const QuotaSetting& setting : QuotaSettings()) {
    if (!count_) break;
    used = std::max(used, UsedOf(count_->quota(), count_->use(), setting));
  }
  if (used < kOver) world_.Clear(ConditionKind::kQuota, keyspace_);
  if (used < 1) return;
  world_.Raise(
      ConditionKind::kQuota, keyspace_,
      fmt::format("{} keys with {} bytes are in it.", count_->use().keys, count_->use().bytes));
}

runtime::Task<void> QuotaWatch::Loop() {
  for (resilience::Backoff backoff(resilience::kBackgroundRetry);;) {
    if (!leading()) {
      co_await replica_.leadership_changed().Wait();
      continue;
    }
    Status counted = Ok();
    if (kv::HasRedisModel(store_)) {
      co_await ReadTotalsWhileLeading();
    } else {
      counted = co_await CountWhileLeading();
    }
    if (count_) backoff.Reset();
    count_.reset();
    Judge();
    // Its past was compacted before it was followed: it is counted anew.
    if (!counted) co_await runtime::Sleep(world_.executor(), backoff.Next());
  }
}

void QuotaWatch::ReadTotals() {
  const kv::RecordTotals* const totals = kv::TotalsOf(store_);
  if (totals == nullptr || !leading()) return;
  const std::uint64_t puts = kv::AppliedPuts(store_);
  if (!count_) {
    count_.emplace().Set(quota_);
    puts_ = puts;
  }
  const kv::RecordTotals::Sum all = totals->all();
  // The layout record is not the user's.
  const QuotaUse use{
      .bytes = static_cast<std::uint64_t>(all.bytes),
      .keys = static_cast<std::uint64_t>(std::max<std::int64_t>(all.records - 1, 0))};
  count_->Update(use, puts - std::min(puts, puts_), world_.Now());
  puts_ = puts;
}

runtime::Task<void> QuotaWatch::ReadTotalsWhileLeading() {
  while (leading()) {
    ReadTotals();
    Judge();
    co_await runtime::Sleep(world_.executor(), kLook);
  }
}

runtime::Task<Status> QuotaWatch::CountAll(QuotaCount* count, kv::Revision revision) {
  kv::Store::VisitProgress progress{.revision = revision, .next = {}};
  const auto add = [&](std::string_view key, std::string_view value, kv::Revision) {
    count->Add(key, value);
    return true;
  };
  const auto step = [&] {
    return store_.VisitSome(kAll, kAll, progress, kQuotaCountRecords.value(), add);
  };
  runtime::Job job(
      world_, {.kind = runtime::JobKind::kStatistics, .subject = "quota of keyspace " + keyspace_});
  const std::uint64_t expected = store_.approximate_bytes() / kAssumedKeyBytes;
  for (std::uint64_t steps = 1; !progress.done && leading(); ++steps) {
    const std::uint64_t before = count->use().keys;
    COT_CO_TRY(co_await storage::ReadWithoutBlocking(step));
    const std::uint64_t keys = count->use().keys;
    co_await job.Pace({.done = keys - before,
                       .backlog = progress.done ? 0 : std::max(expected, keys + 1) - keys,
                       .position = fmt::format("step {} at revision {}", steps, revision)});
  }
  co_return Ok();
}

/// Until another leads. Error kCompacted, and those of a damaged state.
runtime::Task<Status> QuotaWatch::CountWhileLeading() {
  const kv::Revision revision = store_.revision();
  const auto watcher = store_.Watch(
      {.key = kAll, .range_end = kAll, .start = revision + 1, .prev_kv = true}, changed_);
  QuotaCount count;
  COT_CO_TRY(co_await CountAll(&count, revision));
  count.Set(quota_);
  count_ = count;
  puts_ = kv::AppliedPuts(store_);
  while (leading() && !kv::HasRedisModel(store_)) {
    while (watcher->pending() && !kv::HasRedisModel(store_)) {
      COT_CO_ASSIGN(const auto polled, watcher->Poll(kBytesPerStep));
      for (const mvccpb::Event& event : polled.events) {
        if (!count_->OnEvent(event, world_.Now())) co_return Fail(ErrorCode::kCompacted);
      }
      puts_ = kv::AppliedPuts(store_);
      Judge();
      co_await runtime::Yield(world_.executor());
    }
    co_await changed_.WaitUntil(world_.Now() + kLook);
  }
  co_return Ok();
}

}  // namespace coterie::node
