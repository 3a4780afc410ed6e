#include "runtime/tracer.h"

#include <algorithm>

namespace coterie::runtime {

Tracer::~Tracer() { Drain(); }

void Tracer::Enable(std::uint64_t seed) {
  next_id_ = seed;
  enabled_ = true;
}

void Tracer::SetSampling(double ratio, std::uint64_t rate_max) {
  ratio_ = ratio;
  rate_max_ = rate_max;
}

void Tracer::ResetLimitsEachSecond(Instant now) {
  const std::int64_t second = now.time_since_epoch() / 1s;
  std::int64_t known = second_.load();
  if (second <= known || !second_.compare_exchange_strong(known, second)) return;
  requests_in_second_ = 0;
  for (auto& spans : spans_in_second_) spans.store(0, std::memory_order_relaxed);
}

TraceContext Tracer::Sample(const std::optional<TraceParent>& parent, Random& random, Instant now) {
  if (!enabled()) return {};
  if (parent ? !parent->sampled : !random.Chance(ratio_.load(std::memory_order_relaxed))) return {};
  ResetLimitsEachSecond(now);
  if (requests_in_second_++ >= rate_max_) {
    ++rate_limited_;
    return {};
  }
  ++sampled_;
  if (parent) return Continue(*parent, now);
  return {this, std::max<std::uint64_t>(random.Next(), 1), random.Next(), 0, now + kTraceAgeMax};
}

TraceContext Tracer::Continue(const TraceParent& parent, Instant now) {
  if (!enabled() || !parent.sampled) return {};
  return {this, parent.trace_high, parent.trace_low, parent.span, now + kTraceAgeMax};
}

TraceContext Tracer::NewChild(const TraceContext& parent, Instant now) {
  if (now >= parent.expires) return {};
  ResetLimitsEachSecond(now);
  if (spans_in_second_[parent.trace_low % kTraceBuckets]++ >= kSpansPerTraceSecondMax) {
    ++dropped_;
    return {};
  }
  const std::uint64_t id = std::max<std::uint64_t>(Random(next_id_++).Next(), 1);
  return {this, parent.trace_high, parent.trace_low, id, parent.expires};
}

void Tracer::Submit(std::unique_ptr<SpanRecord> span) {
  if (queued_++ >= kQueueMax) {
    --queued_;
    ++dropped_;
    return;
  }
  SpanRecord* const newest = span.release();
  newest->next = queue_.load();
  while (!queue_.compare_exchange_weak(newest->next, newest)) {
  }
}

std::vector<std::unique_ptr<SpanRecord>> Tracer::Drain() {
  std::vector<std::unique_ptr<SpanRecord>> spans;
  for (SpanRecord* span = queue_.exchange(nullptr); span != nullptr;) {
    spans.emplace_back(span);
    span = std::exchange(span->next, nullptr);
  }
  queued_ -= spans.size();
  std::ranges::reverse(spans);
  return spans;
}

}  // namespace coterie::runtime
