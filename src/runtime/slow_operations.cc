#include "runtime/slow_operations.h"

#include <fmt/format.h>

#include <chrono>
#include <iterator>
#include <utility>

#include "clock/wall_interval.h"
#include "runtime/trace_parent.h"
#include "runtime/world.h"

namespace coterie::runtime {
namespace {

double Seconds(Duration duration) { return std::chrono::duration<double>(duration).count(); }

}  // namespace

void SlowOperations::Note(SlowOperation operation) {
  if (operation.trace.empty() && operation.waits.trace()) {
    operation.trace = FormatTraceParent(operation.waits.trace());
  }
  if (sink_) return sink_(std::move(operation));
  operation.id = next_id_++;
  operation.at_ms = static_cast<std::int64_t>(clock::MiddleMs(world_.DateNow()));
  world_.metrics().counter(Metric::kSlowOperations, {operation.door}).Add();
  Log(operation);
  if (kept_.size() == kKept) kept_.pop_front();
  kept_.push_back(std::move(operation));
}

void SlowOperations::Log(const SlowOperation& operation) {
  const Instant now = world_.Now();
  if (lines_ == 0 || now - lines_since_ >= kLinesTime) {
    if (lines_ > kLinesMax) {
      world_.log().Warn("slow", "unlogged={}", lines_ - kLinesMax);
    }
    lines_since_ = now;
    lines_ = 0;
  }
  if (++lines_ > kLinesMax) return;
  std::string line = fmt::format("id={} door={} request={} took={:.3f}s", operation.id,
                                 operation.door, operation.verb, Seconds(operation.took));
  for (std::size_t i = 1; i < Waits::kKinds; ++i) {
    const auto what = static_cast<Waits::For>(i);
    const Duration spent = operation.waits.SpentOn(what);
    if (spent == Duration::zero()) continue;
    fmt::format_to(std::back_inserter(line), " {}={:.3f}s", NameOf(what), Seconds(spent));
  }
  fmt::format_to(std::back_inserter(line), " outcome={} client={}", operation.outcome,
                 operation.client);
  if (!operation.trace.empty()) line += " trace=" + operation.trace;
  world_.log().Warn("slow", "{}", line);
}

}  // namespace coterie::runtime
