#include "door/admin/history.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "clock/wall_interval.h"
#include "door/admin/call.h"

namespace coterie::door::admin {
namespace {

constexpr Duration kSampleIntervalMin = 1s;

std::int64_t HistoryNowMs(runtime::World& world) {
  return static_cast<std::int64_t>(clock::MiddleMs(world.DateNow()));
}

}  // namespace

runtime::Task<void> HistorySampler::Sample() {
  if (world_.Now() - sampled_ < kSampleIntervalMin) co_return;
  const Duration elapsed = world_.Now() - sampled_;
  sampled_ += elapsed;
  if (lanes_ != nullptr) co_await lanes_->Refresh();
  MetricReading reading = ReadingOf(world_.metrics().Read());
  const runtime::ProcessUsage usage = world_.Usage();
  reading.cpu_us = static_cast<std::uint64_t>(usage.cpu / 1us);
  reading.gauges.memory_bytes = usage.resident_bytes;
  for (const auto& [name, door] : world_.connections().doors())
    reading.gauges.connections += door.open;
  history_.Add(HistoryNowMs(world_), elapsed, std::move(reading));
}

runtime::Task<void> HistorySampler::SampleRegularly() {
  constexpr std::int64_t kStepMs = MetricHistory::kFineStepS * 1000;
  for (;;) {
    const std::chrono::milliseconds left(kStepMs - (HistoryNowMs(world_) % kStepMs));
    co_await runtime::Sleep(world_.executor(), left);
    co_await Sample();
  }
}

AsyncResponse GetHistory(Call* call) {
  const auto seconds = [call](std::string_view name, std::int64_t absent) -> Result<std::int64_t> {
    if (!call->Query(name)) return absent;
    const auto number = call->QueryNumber(name);
    if (!number) return Bad(fmt::format("'{}' must be a number of seconds.", name));
    return static_cast<std::int64_t>(std::min<std::uint64_t>(*number, MetricHistory::kCoarseKeptS));
  };
  COT_CO_ASSIGN(const std::int64_t step_s, seconds("step_s", MetricHistory::kFineStepS));
  COT_CO_ASSIGN(const std::int64_t last_s, seconds("last_s", MetricHistory::kCoarseKeptS));
  co_await call->state.history->Sample();
  const std::int64_t now_s = HistoryNowMs(call->node.world()) / 1000;
  COT_CO_ASSIGN(const json::Array points,
                call->state.history->history().Points(step_s, now_s - last_s));
  co_return JsonReply({{"now_s", now_s}, {"step_s", step_s}, {"points", points}});
}

}  // namespace coterie::door::admin
