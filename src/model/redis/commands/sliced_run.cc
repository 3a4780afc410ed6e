#include "model/redis/commands/sliced_run.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

constexpr Duration kSliceTime = 2ms;
/// Ends a slice in simulation, where no time passes.
constexpr std::uint32_t kSliceTicksMax = 20'000;

}  // namespace

std::int64_t ScriptCpuLimitMs(KvTransaction& kv) {
  const auto record = kv.Peek(SettingRecord(kScriptCpuSetting));
  const auto limit = record ? ParseInteger(record->value) : std::nullopt;
  return std::clamp<std::int64_t>(limit.value_or(kScriptCpuMsDefault), 1, kScriptCpuMsMax);
}

SlicedRun::SlicedRun(runtime::World& world, KvTransaction& kv) : world_(world), kv_(kv) {
  kv.on_work = [this] { Tick(); };
}

void SlicedRun::Tick() {
  if (fiber_ == nullptr) return;
  if (++slice_ticks_ < kSliceTicksMax && world_.BootNow() - slice_began_ < kSliceTime) return;
  Suspend();
}

void SlicedRun::Await(runtime::Task<Status> task) {
  awaited_.emplace(std::move(task));
  Suspend();
  awaited_.reset();
}

void SlicedRun::Suspend() {
  if (!fiber_->Suspend()) kv_.Refuse({ErrorCode::kStopped, Outcome::kNotApplied, {}});
}

void SlicedRun::CountScriptTime() {
  const Instant now = world_.BootNow();
  if (!in_command_) slice_script_time_ += now - counted_until_;
  counted_until_ = now;
}

void SlicedRun::SetInCommand(bool in_command) {
  CountScriptTime();
  in_command_ = in_command;
}

scripts::Interpreter& SlicedRun::interpreter() {
  if (interpreter_) return *interpreter_;
  return interpreter_.emplace([this] {
    if (interpreter_) kv_.ChargeScript(interpreter_->memory_bytes());
    Tick();
    if (kv_.error()) script_clock_ += std::chrono::milliseconds(2 * kScriptCpuMsMax);  // ends it
    return script_clock_;
  });
}

runtime::Task<void> SlicedRun::Run(std::function<void()> work, Instant deadline) {
  runtime::Fiber fiber(std::move(work));
  fiber_ = &fiber;
  for (;;) {
    const Duration cpu_before = world_.Usage().cpu;
    counted_until_ = slice_began_ = world_.BootNow();
    slice_ticks_ = 0;
    slice_script_time_ = {};
    if (fiber.Resume()) break;
    CountScriptTime();
    // Time during which the process did not run, as on a busy machine, is not the script's.
    const Duration wall = counted_until_ - slice_began_;
    const Duration cpu = world_.Usage().cpu - cpu_before;
    const double share = cpu < wall ? static_cast<double>(cpu.count()) / wall.count() : 1.0;
    script_clock_ += std::chrono::duration_cast<Duration>(slice_script_time_ * share);
    if (awaited_) {
      runtime::Task<Status> task = std::move(*awaited_);
      Status done = co_await std::move(task);
      if (!done) kv_.Refuse(std::move(done.error()));
    }
    // A timer fires only after the sockets were looked at.
    co_await runtime::SleepUntil(world_.executor(), world_.Now());
    if (world_.Now() >= deadline) {
      kv_.Refuse({ErrorCode::kTimedOut, Outcome::kNotApplied, "the large command took too long"});
    }
  }
  fiber_ = nullptr;
}

}  // namespace coterie::redis::ordered
