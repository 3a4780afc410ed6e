#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/status.h"
#include "base/time.h"
#include "net/grpc.h"
#include "runtime/tracer.h"

namespace coterie::server {

/// The attributes that identify a node in its traces.
using OtlpResource = std::vector<std::pair<std::string_view, runtime::SpanRecord::Value>>;

/// The body of an OTLP export request. `to_unix` converts an Instant to the time since the epoch.
std::string EncodeOtlpRequest(const OtlpResource& resource,
                              std::span<const std::unique_ptr<runtime::SpanRecord>> spans,
                              Duration to_unix);

/// The number of spans that a collector has rejected in a request that it accepted.
std::uint64_t RejectedSpansOf(const std::string& response);

/// Parses lines of the form "Name: value". Error kInvalidConfig, which quotes none of `text`.
Result<net::Headers> ParseOtlpHeaders(std::string_view text);

}  // namespace coterie::server
