#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>

#include "model/redis/commands/kv.h"
#include "model/redis/scripts/interpreter.h"
#include "runtime/fiber.h"
#include "runtime/task.h"
#include "runtime/world.h"

namespace coterie::redis::ordered {

/// The keyspace's setting for the CPU time of one script, in milliseconds.
inline constexpr std::string_view kScriptCpuSetting = "script-cpu-limit";
inline constexpr std::int64_t kScriptCpuMsDefault = 5'000;
inline constexpr std::int64_t kScriptCpuMsMax = 60'000;
/// The setting as `kv` reads it.
std::int64_t ScriptCpuLimitMs(KvTransaction& kv);

/// Runs the commands of a large transaction on a fiber, in slices of about 2 ms with the reactor's
/// other work in between.
class SlicedRun {
 public:
  /// Makes `kv` a large transaction. Both outlive this.
  SlicedRun(runtime::World& world, KvTransaction& kv);
  SlicedRun(const SlicedRun&) = delete;
  SlicedRun& operator=(const SlicedRun&) = delete;

  /// Runs `work` to its end. At the deadline, or if the task is destroyed, the transaction gets an
  /// error, which ends its commands.
  runtime::Task<void> Run(std::function<void()> work, Instant deadline);

  /// Called by the work: suspends it until `task` has run. A failure becomes the transaction's
  /// error.
  void Await(runtime::Task<Status> task);

  /// For the scripts of this run; the node's shared interpreter must never be suspended. Its clock
  /// counts CPU time, without that of the commands which a script calls.
  scripts::Interpreter& interpreter();
  void SetInCommand(bool in_command);

 private:
  void Tick();
  void Suspend();
  void CountScriptTime();

  runtime::World& world_;
  KvTransaction& kv_;
  runtime::Fiber* fiber_ = nullptr;
  std::optional<runtime::Task<Status>> awaited_;
  std::optional<scripts::Interpreter> interpreter_;
  Instant slice_began_{};
  std::uint32_t slice_ticks_ = 0;
  bool in_command_ = false;
  Instant counted_until_{};
  Duration slice_script_time_{};  // wall time
  Instant script_clock_{};
};

}  // namespace coterie::redis::ordered
