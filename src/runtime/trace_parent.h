#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "runtime/trace_context.h"

namespace coterie::runtime {

/// The name under which headers, attributes and payloads carry a TraceParent.
inline constexpr std::string_view kTraceParentName = "traceparent";

/// The span of a client or another node that a request belongs to [Trace-Context §3.2].
struct TraceParent {
  std::uint64_t trace_high = 0;
  std::uint64_t trace_low = 0;
  std::uint64_t span = 0;
  bool sampled = false;
  friend bool operator==(const TraceParent&, const TraceParent&) = default;
};

/// Parses the value of a `traceparent` header. nullopt: it is invalid, and is to be ignored.
std::optional<TraceParent> ParseTraceParent(std::string_view text);
/// The value of a `traceparent` header for a child of `trace`.
std::string FormatTraceParent(const TraceContext& trace);

/// Parses AWS X-Ray's "Root=1-...-...;Parent=...;Sampled=1". nullopt: one of the three is missing
/// or invalid.
std::optional<TraceParent> ParseXRayHeader(std::string_view text);

/// Finds sqlcommenter's `traceparent='...'` in a comment that begins or ends a statement.
std::optional<TraceParent> TraceParentInComment(std::string_view statement);

}  // namespace coterie::runtime
