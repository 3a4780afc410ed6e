#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "base/random.h"
#include "base/time.h"
#include "runtime/trace_context.h"
#include "runtime/trace_parent.h"

namespace coterie::runtime {

/// The numbers are OpenTelemetry's.
enum class SpanKind : std::uint8_t { kInternal = 1, kServer = 2, kClient = 3 };

/// A finished span.
struct SpanRecord {
  using Value = std::variant<std::string, std::int64_t>;

  TraceContext context;
  std::uint64_t parent = 0;  ///< 0: it is the root of its trace
  SpanKind kind = SpanKind::kInternal;
  std::string name;
  Instant start{};
  Instant end{};
  std::string error;                                           ///< a code; empty: it succeeded
  std::vector<std::pair<std::string_view, Value>> attributes;  ///< the keys are literals
  SpanRecord* next = nullptr;                                  ///< in the tracer's queue
};

/// Decides which requests are traced, and queues their spans for the exporter. A process has one,
/// which all its reactors may use at once. It does nothing until it is enabled.
class Tracer {
 public:
  static constexpr std::size_t kQueueMax = 16'384;  ///< spans; further ones are dropped
  /// So that one large request cannot fill the queue.
  static constexpr std::uint32_t kSpansPerTraceSecondMax = 1'000;
  /// A request gets no further spans after this long.
  static constexpr Duration kTraceAgeMax = 300s;

  struct Counts {
    std::uint64_t sampled = 0;       ///< requests
    std::uint64_t rate_limited = 0;  ///< requests
    std::uint64_t dropped = 0;       ///< spans
  };

  Tracer() = default;
  Tracer(const Tracer&) = delete;
  Tracer& operator=(const Tracer&) = delete;
  ~Tracer();

  /// Span IDs are derived from `seed`, which must differ between processes.
  void Enable(std::uint64_t seed);
  bool enabled() const { return enabled_.load(std::memory_order_relaxed); }
  /// `ratio`: of the requests without a parent. `rate_max`: sampled requests a second, in all.
  void SetSampling(double ratio, std::uint64_t rate_max);

  /// Decides about a client's request, and returns the parent of its span, which is span 0 of a new
  /// trace if the client sent none. A client's own decision is followed up to the rate limit.
  TraceContext Sample(const std::optional<TraceParent>& parent, Random& random, Instant now);
  /// Continues a trace that another node has sampled.
  TraceContext Continue(const TraceParent& parent, Instant now);

  /// The context of a new child of `parent`. Empty: the trace has reached one of its limits.
  TraceContext NewChild(const TraceContext& parent, Instant now);
  void Submit(std::unique_ptr<SpanRecord> span);
  /// Empties the queue, and returns its spans in the order in which they were submitted.
  std::vector<std::unique_ptr<SpanRecord>> Drain();

  Counts counts() const { return {sampled_.load(), rate_limited_.load(), dropped_.load()}; }

 private:
  static constexpr std::size_t kTraceBuckets = 256;

  void ResetLimitsEachSecond(Instant now);

  std::atomic<bool> enabled_ = false;
  std::atomic<double> ratio_ = 0;
  std::atomic<std::uint64_t> rate_max_ = 0;

  std::atomic<std::int64_t> second_ = 0;
  std::atomic<std::uint64_t> requests_in_second_ = 0;
  std::array<std::atomic<std::uint32_t>, kTraceBuckets> spans_in_second_{};  // by trace ID

  std::atomic<std::uint64_t> next_id_ = 0;
  std::atomic<SpanRecord*> queue_ = nullptr;  // the newest first
  std::atomic<std::size_t> queued_ = 0;

  std::atomic<std::uint64_t> sampled_ = 0;
  std::atomic<std::uint64_t> rate_limited_ = 0;
  std::atomic<std::uint64_t> dropped_ = 0;
};

}  // namespace coterie::runtime
