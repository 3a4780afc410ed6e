// The job that resolves the intents which ended transactions have left in a range shard, so that
// no reader has to. It runs at the leader, in rounds: count, inquire, resolve. A second job, at
// every replica, converts committed runs.

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "base/knob.h"
#include "model/ranges/layout.h"
#include "node/host/disk_watch.h"
#include "node/shards/range_group.h"
#include "storage/adding_file.h"
#include "storage/nonblocking_read.h"
#include "storage/write_stall.h"
#include "txn/two_steps.h"

namespace coterie::node {

namespace {
// Between two looks at a shard that has commands, and two inquiries about a transaction that lives.
constexpr Duration kIntentLookInterval = 2s;
// Prepared transactions may stay for days, and each inquiry is a log entry.
constexpr Duration kPreparedLookInterval = 30s;
// Counting a live transaction's intents over and over takes about a thousandth of the time.
constexpr Duration kRecountAfterIntent = 500us;
constexpr Duration kResolveTimeout = 5s;
constexpr Knob kConvertedRecords("ranges.converted_records", 1000, 2);
constexpr Knob kReclaimedRunBytes("ranges.reclaimed_run_bytes", 64U << 20, 64U << 10);
constexpr Duration kConversionInterval = 500ms;
constexpr Knob kFileRunBytesMin("ranges.file_run_bytes", 1U << 20, 128);
constexpr std::uint64_t kFileRunRecordsMin = 16'000;
constexpr Knob kConvertedFileBytes("ranges.converted_file_bytes", 4U << 20, 4096);
constexpr Duration kConvertedFilePoll = 5ms;
constexpr Duration kConvertedFileWait = 100ms;  // for that of another shard
constexpr Duration kBusyShardWindow = 1s;
constexpr std::uint64_t kBusyShardCommands = 32;
// No request waits for a conversion, so only a large backlog raises its share of a busy reactor.
constexpr std::uint64_t kUrgentConversionRecords = 20'000'000;
}  // namespace

void RangeGroup::StartConversion() {
  scope_.Spawn(runtime::RunJob(&world_,
                               {.kind = runtime::JobKind::kIntentResolution,
                                .subject = fmt::format("runs of range shard {}", shard_.value),
                                .urgent_backlog = kUrgentConversionRecords},
                               [this] { return ConvertStep(); }));
}

// Commands wait for a file, so a shard that has many converts through the memtable.
bool RangeGroup::ConvertsByFile() {
  const Instant now = world_.Now();
  if (store_.ingests_conversion()) return true;
  const ranges::Store::Unconverted left = store_.unconverted();
  if (left.runs == 0) {
    converting_ = {};
    return false;
  }
  if (now >= converting_.counted_at + kBusyShardWindow) {
    converting_.counted_at = now;
    converting_.applied = store_.applied();
  }
  if (store_.applied() > converting_.applied + kBusyShardCommands)
    converting_.busy_until = now + (2 * kBusyShardWindow);
  const bool is_large =
      left.next_bytes >= kFileRunBytesMin.value() || left.records / left.runs >= kFileRunRecordsMin;
  return now >= converting_.busy_until && is_large;
}

runtime::Task<Result<runtime::JobStep>> RangeGroup::ConvertStep() {
  using runtime::JobStep;
  // Commands would wait for the file, and the file for the space that only they can free.
  if (store_.has_converted_file() && !CheckDiskSpace(world_) && !storage::IsAddingFile(world_)) {
    converting_.file.reset();
    if (const Status dropped = store_.AbandonConvertedFile(); !dropped) {
      replica().OnDamage(dropped.error());
      co_return JobStep::Finished();
    }
  }
  const std::uint64_t backlog = store_.unconverted().records;
  // A conversion copies the run, and a full disk keeps its reserve for the log and for deletions.
  if (backlog > 0 && !store_.ingests_conversion() &&
      (storage::StallOf(world_) != storage::WriteStall::kNone || !CheckDiskSpace(world_)))
    co_return JobStep::IdleFor(kConversionInterval, {.backlog = backlog});
  const bool by_file = ConvertsByFile();
  const bool needs_memory = by_file && converting_.file == nullptr;
  if ((backlog > 0 && storage::WritesMayBlock(world_)) ||
      (needs_memory && !among_.converted_file->expired()))
    co_return JobStep::IdleFor(kConvertedFileWait, {.backlog = backlog});
  if (needs_memory) {
    *among_.converted_file = converting_.file = std::make_shared<runtime::MemoryCharge>(
        world_.memory().Charge(runtime::MemoryConsumer::kBackground, kConvertedFileBytes.value()));
  }
  const auto done = co_await storage::ReadWithoutBlocking([this, by_file] {
    return by_file ? store_.ConvertByFile(kConvertedRecords.value(), kConvertedFileBytes.value())
                   : store_.ConvertSome(kConvertedRecords.value());
  });
  if (!done || !store_.has_converted_file()) converting_.file.reset();
  if (!done) {
    replica().OnDamage(done.error());
    co_return JobStep::Finished();
  }
  if (*done > 0)
    co_return JobStep::Continue({.done = *done, .backlog = store_.unconverted().records});
  if (store_.has_converted_file())
    co_return JobStep::IdleFor(kConvertedFilePoll, {.backlog = backlog});
  if (!store_.TakeEndedRuns(kReclaimedRunBytes.value()))
    co_return JobStep::IdleUntil(replica().applied_changed(), kConversionInterval);
  // One range deletion is too small to make the engine compact. A snapshot may replace it
  // meanwhile.
  const std::shared_ptr<storage::Engine> engine = replica().shared_engine();
  COT_CO_TRY(co_await engine->Flush());
  engine->Reclaim(kv::layout::SpaceBegin(ranges::layout::kRuns),
                  kv::layout::SpaceEnd(ranges::layout::kRuns));
  co_return JobStep::IdleFor(kConversionInterval);
}

runtime::Task<Result<runtime::JobStep>> RangeGroup::IntentStep() {
  using runtime::JobStep;
  using Stage = IntentRound::Stage;
  const ReplicaStatus status = replica().status();
  if (round_ && (!status.leading || round_->term != status.term || store_.frozen())) round_.reset();
  if (!status.leading || store_.frozen()) {
    co_return JobStep::IdleUntil(replica().leadership_changed(), kIntentLookInterval);
  }
  if (round_ && round_->stage == Stage::kInquiring) co_return co_await InquireSome();
  if (round_ && round_->stage == Stage::kResolving) co_return co_await ResolveSome(status.term);
  if (!round_) {
    const std::uint64_t old_ms = clock::PhysicalMs(Tick()) - ranges::kLifetimeMs;
    round_.emplace(ranges::OldIntents(clock::MakeHybridTime(old_ms, 0)), status.term);
  }
  ranges::OldIntents& intents = round_->intents;
  COT_CO_ASSIGN(const auto page,
                co_await storage::ReadWithoutBlocking([&] { return intents.Count(store_); }));
  if (!intents.Take(page)) {
    co_return JobStep::Continue({.position = fmt::format("{} intents counted", intents.seen())});
  }
  if (!intents.holders().empty()) {
    round_->stage = Stage::kInquiring;
    round_->recount_at =
        world_.Now() + static_cast<std::int64_t>(intents.seen()) * kRecountAfterIntent;
    co_return JobStep::Continue({});
  }
  const bool young_ones = intents.seen() > 0;
  round_.reset();
  co_return young_ones ? JobStep::IdleFor(kIntentLookInterval)
                       : JobStep::IdleUntil(replica().applied_changed(), kIntentLookInterval);
}

// An owner about which nothing can be found out counts as living, so that it holds up no other.
runtime::Task<Result<runtime::JobStep>> RangeGroup::InquireSome() {
  using runtime::JobStep;
  IntentRound& round = *round_;
  ranges::OldIntents::Holders& holders = round.intents.holders();
  const auto next = round.asked ? holders.upper_bound(*round.asked) : holders.begin();
  if (next != holders.end()) {
    round.asked = next->first;
    // Its coordinator is resolving them, and the same commands would be in the log twice.
    const bool swept =
        next->first.number == swept_by_ && swept_at_ + kIntentLookInterval > world_.Now();
    if (!swept) {
      const auto verdict = co_await among_.inquire(next->second.owner);
      if (verdict) next->second.verdict = *verdict;
      if (!verdict) round.error = verdict.error();
    }
    co_return JobStep::Continue({.backlog = round.intents.backlog()});
  }
  round.asked.reset();
  std::optional<Error> error = std::exchange(round.error, std::nullopt);
  if (round.intents.backlog() > 0) {
    round.stage = IntentRound::Stage::kResolving;
    co_return JobStep::Continue({.backlog = round.intents.backlog()});
  }
  const bool all_prepared = std::ranges::all_of(
      holders, [](const auto& holder) { return txn::IsPrepared(holder.second.owner); });
  const Duration pause = all_prepared ? kPreparedLookInterval : kIntentLookInterval;
  if (world_.Now() + pause >= round.recount_at) round_.reset();
  if (error) co_return std::unexpected(std::move(*error));
  co_return JobStep::IdleFor(pause);
}

runtime::Task<Result<runtime::JobStep>> RangeGroup::ResolveSome(Term term) {
  using runtime::JobStep;
  ranges::OldIntents& intents = round_->intents;
  if (storage::StallOf(world_) != storage::WriteStall::kNone) co_return storage::WriteStalled();
  COT_CO_ASSIGN(const auto page,
                co_await storage::ReadWithoutBlocking([&] { return intents.Resolve(store_); }));
  std::uint64_t done = 0;
  for (const txn::Resolve& command : page.commands) {
    txn::Request request;
    *request.mutable_resolve() = command;
    COT_CO_ASSIGN(const txn::Reply reply, co_await Answer(std::move(request), term, world_.Now(),
                                                          world_.Now() + kResolveTimeout));
    if (reply.result() != txn::Reply::DONE) co_return Fail(ErrorCode::kStaleEpoch, "a split");
    done += static_cast<std::uint64_t>(command.keys_size());
  }
  if (!intents.Take(page)) {
    co_return JobStep::Continue({.done = done,
                                 .backlog = intents.backlog(),
                                 .position = fmt::format("{} intents seen", intents.seen())});
  }
  round_.reset();
  co_return JobStep::IdleFor(kIntentLookInterval, {.done = done});
}

}  // namespace coterie::node
