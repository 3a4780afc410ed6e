#include "server/trace_exporter.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <span>
#include <utility>

#include "clock/wall_interval.h"
#include "net/outgoing.h"
#include "runtime/sync.h"

namespace coterie::server {

using runtime::Task;

namespace {

constexpr std::size_t kOtlpHeadersBytesMax = 16U << 10U;
constexpr std::size_t kOtlpResponseBytesMax = 64U << 10U;

bool IsRetryable(const Result<net::HttpAnswer>& response) {
  if (!response) return true;
  return response->status == 429 || (response->status >= 502 && response->status <= 504);
}

}  // namespace

TraceExporter::TraceExporter(runtime::World& world, security::Credentials* credentials)
    : world_(world),
      client_(world, credentials),
      metrics_(world.metrics().AddSource([this](MetricSamples& out) { CollectMetrics(out); })) {}

Task<Status> TraceExporter::Configure(const node::NodeConfig* config) {
  if (config->trace_endpoint.empty()) co_return Ok();
  Result<net::HttpUrl> url = net::ParseHttpUrl(config->trace_endpoint);
  if (!url) co_return Fail(ErrorCode::kInvalidConfig, "trace_endpoint: " + url.error().message);
  endpoint_ = std::move(*url);
  if (endpoint_.path == "/") endpoint_.path = "/v1/traces";
  headers_file_ = config->trace_headers_file;
  co_return co_await LoadHeaders();
}

Task<Status> TraceExporter::LoadHeaders() {
  if (headers_file_.empty()) co_return Ok();
  const Result<std::string> text =
      co_await runtime::ReadFile(world_.disk(), headers_file_, kOtlpHeadersBytesMax);
  Result<net::Headers> headers = text ? ParseOtlpHeaders(*text) : std::unexpected(text.error());
  if (!headers) {
    co_return Fail(ErrorCode::kInvalidConfig, fmt::format("trace_headers_file {}: {}",
                                                          headers_file_, headers.error().message));
  }
  headers_ = std::move(*headers);
  co_return Ok();
}

void TraceExporter::Start(OtlpResource resource) {
  if (endpoint_.path.empty()) return;
  resource_ = std::move(resource);
  world_.tracer().Enable(world_.random().Next());
  scope_.Spawn(Loop());
}

Task<void> TraceExporter::Stop(Instant deadline) {
  if (endpoint_.path.empty()) co_return;
  scope_.Cancel();
  for (auto& span : world_.tracer().Drain()) pending_.push_back(std::move(span));
  co_await ExportPending(deadline, /*retries=*/false);
}

Task<void> TraceExporter::Loop() {
  for (;;) {
    co_await runtime::Sleep(world_.executor(), kExportInterval);
    pending_ = world_.tracer().Drain();
    if (pending_.empty()) continue;
    // The file is read each time, so that a token can be replaced without a restart.
    const Status loaded = co_await LoadHeaders();
    if (!std::exchange(headers_unreadable_, !loaded) && !loaded) {
      world_.log().Warn("traces", "{}; the previous headers stay in use", loaded.error().message);
    }
    co_await ExportPending(Instant::max(), /*retries=*/true);
  }
}

Task<void> TraceExporter::ExportPending(Instant deadline, bool retries) {
  // The cluster's date, unlike this machine's, puts the spans of all nodes on one time axis.
  const Duration to_unix = std::chrono::microseconds(clock::MiddleUs(world_.DateNow())) -
                           world_.Now().time_since_epoch();
  while (!pending_.empty()) {
    std::size_t count = std::min(pending_.size(), kBatchSpansMax);
    std::string body = EncodeOtlpRequest(resource_, std::span(pending_).first(count), to_unix);
    const Instant until = std::min(deadline, world_.Now() + kRetryFor);
    const Result<net::HttpAnswer> response = co_await Post(std::move(body), until, retries);
    std::uint64_t lost = count;
    if (response && response->status / 100 == 2) {
      lost = std::min<std::uint64_t>(RejectedSpansOf(response->body), count);
      if (lost > 0) {
        NoteFailure("it rejects some spans");
      } else if (std::exchange(failing_, false)) {
        world_.log().Info("traces", "the collector accepts spans again");
      }
    } else if (IsRetryable(response)) {
      lost = count = pending_.size();
    }
    failed_ += lost;
    exported_ += count - lost;
    pending_.erase(pending_.begin(), pending_.begin() + static_cast<std::ptrdiff_t>(count));
  }
}

Task<Result<net::HttpAnswer>> TraceExporter::Post(std::string body, Instant deadline,
                                                  bool retries) {
  net::HttpRequest request;
  request.method = "POST";
  request.path = endpoint_.path;
  request.headers = headers_;
  request.headers.emplace_back("content-type", "application/x-protobuf");
  request.body = std::move(body);
  for (Duration pause = kExportInterval;; pause *= 2) {
    Result<net::HttpAnswer> response = co_await client_.Call(
        endpoint_, net::ServiceClient::Protocol::kHttp1, request,
        std::min(deadline, world_.Now() + kRequestTimeout), kOtlpResponseBytesMax);
    if (response && response->status / 100 == 2) co_return response;
    // The response's body is not logged, because it may repeat the request's headers.
    NoteFailure(response ? fmt::format("HTTP status {}", response->status)
                         : CodeText(response.error().code) + " " + response.error().message);
    if (!retries || !IsRetryable(response)) co_return response;
    const Duration asked = response ? net::RetryAfterOf(*response, world_) : Duration();
    const Duration wait = std::max(pause + (pause * world_.random().Between(0, 50) / 100), asked);
    const bool last = wait >= deadline - world_.Now();
    co_await runtime::Sleep(world_.executor(), std::min(wait, deadline - world_.Now()));
    if (last) co_return response;
  }
}

void TraceExporter::NoteFailure(std::string_view reason) {
  if (std::exchange(failing_, true)) return;
  world_.log().Warn("traces", "the export to the collector at {} fails: {}",
                    ToText(endpoint_.address), reason);
}

void TraceExporter::CollectMetrics(MetricSamples& out) const {
  const runtime::Tracer::Counts counts = world_.tracer().counts();
  out.Add(Metric::kTraceRequests, static_cast<double>(counts.sampled), {"sampled"});
  out.Add(Metric::kTraceRequests, static_cast<double>(counts.rate_limited), {"rate_limited"});
  out.Add(Metric::kTraceSpans, static_cast<double>(exported_), {"exported"});
  out.Add(Metric::kTraceSpans, static_cast<double>(failed_), {"failed"});
  out.Add(Metric::kTraceSpans, static_cast<double>(counts.dropped), {"dropped"});
}

}  // namespace coterie::server
