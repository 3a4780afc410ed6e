#include "runtime/slow_operations.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "clock/wall_interval.h"
#include "runtime/trace_parent.h"
#include "runtime/world.h"

namespace coterie::runtime {
namespace {

/// So much of a request is in its line; all that is kept of it can be asked for.
constexpr std::size_t kWordsInLine = 2;
constexpr std::size_t kWordBytesInLine = 64;

double Seconds(Duration duration) { return std::chrono::duration<double>(duration).count(); }

/// The command and its key, in quotes, on one line whatever they are.
std::string Shown(const std::vector<std::string>& words) {
  std::string out = "\"";
  for (std::size_t i = 0; i < std::min(words.size(), kWordsInLine); ++i) {
    if (i > 0) out += ' ';
    for (const char c : std::string_view(words[i]).substr(0, kWordBytesInLine)) {
      const auto byte = static_cast<unsigned char>(c);
      if (byte < 0x20 || byte == 0x7f) {
        fmt::format_to(std::back_inserter(out), "\\x{:02x}", byte);
      } else {
        if (c == '"' || c == '\\') out += '\\';
        out += c;
      }
    }
  }
  return out + '"';
}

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
  std::string line = fmt::format("door={} request={} took={:.3f}s", operation.door,
                                 Shown(operation.words), Seconds(operation.took));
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
