#include "net/request_record.h"

#include <algorithm>

namespace coterie::net {
namespace {

/// The client's traceparent [Trace-Context §3.2], if it is one: it goes into the log as it came.
std::string_view TraceOf(const Headers& headers) {
  constexpr std::size_t kLengthMin = 55;  // of version 0; later ones may be longer
  constexpr std::size_t kLengthMax = 128;
  const std::string_view trace = GrpcContext{.headers = &headers}.Header("traceparent");
  const bool plain = trace.find_first_not_of("0123456789abcdef-") == trace.npos;
  return plain && trace.size() >= kLengthMin && trace.size() <= kLengthMax ? trace : "";
}

}  // namespace

void RequestRecord::StartSpan(runtime::World& world, std::string_view door,
                              const Headers& headers) {
  const GrpcContext context{.headers = &headers};
  auto parent = runtime::ParseTraceParent(context.Header(runtime::kTraceParentName));
  if (!parent) parent = runtime::ParseXRayHeader(context.Header("x-amzn-trace-id"));
  span_.StartRequest(world, waits_, door, parent, arrived_);
}

void RequestRecord::EndGrpcSpan(GrpcCode outcome) {
  if (!span_) return;
  span_.SetNumber("rpc.grpc.status_code", static_cast<std::uint64_t>(outcome));
  if (outcome != GrpcCode::kOk) span_.Fail(NameOf(outcome));
  span_.End();
}

void RequestRecord::Note(runtime::World& world, const About& about, std::string_view outcome) {
  waits_.Begin(runtime::Waits::For::kNothing, world.Now());
  runtime::SlowOperation slow;
  slow.door = about.door;
  slow.verb = about.method;
  slow.words.emplace_back(about.method);
  slow.took = runtime::LatencyOf(waits_, arrived_, world.Now());
  slow.waits = waits_;
  slow.outcome = outcome;
  slow.client = about.client;
  slow.trace = TraceOf(about.headers);
  world.slow().Note(std::move(slow));
}

std::string_view MethodLabel(std::string_view method) {
  constexpr std::string_view kKnown[] = {"GET", "HEAD", "POST", "PUT", "DELETE", "OPTIONS"};
  const auto* known = std::ranges::find(kKnown, method);
  return known == std::end(kKnown) ? "other" : *known;
}

void RequestRecord::EndedHttp(runtime::World& world, const About& about, int status) {
  const std::string code = status < 400 ? "OK" : std::to_string(status);
  if (status >= 400) world.metrics().counter(Metric::kRequestErrors, {about.door, code}).Add();
  Histogram& duration =
      world.metrics().histogram(Metric::kRequestDuration, {about.door, about.method});
  if (Ended(world, duration)) Note(world, about, code);
  if (!span_) return;
  span_.SetOperation(about.method);
  span_.SetNumber("http.response.status_code", static_cast<std::uint64_t>(status));
  if (status >= 500) span_.Fail(code);
  span_.End();
}

}  // namespace coterie::net
