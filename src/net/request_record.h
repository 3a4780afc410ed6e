#pragma once

#include <string>
#include <string_view>

#include "base/metrics.h"
#include "base/time.h"
#include "net/grpc.h"
#include "runtime/span.h"
#include "runtime/waits.h"
#include "runtime/world.h"

namespace coterie::net {

/// What operators see of one request, from when it had come whole until it was answered or given
/// up. Beside the handler's frame, not in it.
class RequestRecord {
 public:
  void Arrived(Instant now) {
    span_.End();
    waits_ = {};
    arrived_ = now;
    waits_.Begin(runtime::Waits::For::kQueue, now);
  }
  /// Its handler starts. This opens its span if it is sampled.
  void Started(runtime::World& world, std::string_view door, const Headers& headers) {
    if (world.tracer().enabled()) StartSpan(world, door, headers);
    waits_.Begin(runtime::Waits::For::kNothing, world.Now());
  }
  runtime::Span& span() { return span_; }
  void EndGrpcSpan(GrpcCode outcome);
  /// For the handler's Task (WorkFor).
  runtime::Waits* waits() { return &waits_; }

  /// Whose request it was.
  struct About {
    std::string_view door;
    std::string_view method;
    std::string_view client;
    const Headers& headers;
  };
  /// Counts it in `duration`. Once. True: it was slow, and is to be noted.
  bool Ended(runtime::World& world, Histogram& duration) {
    const Duration took = runtime::LatencyOf(waits_, arrived_, world.Now());
    duration.Observe(took);
    return world.slow().IsSlow(took);
  }
  void Note(runtime::World& world, const About& about, std::string_view outcome);
  /// Both, for a plain HTTP request; one that failed is counted as an error, too.
  void EndedHttp(runtime::World& world, const About& about, int status);

 private:
  void StartSpan(runtime::World& world, std::string_view door, const Headers& headers);

  Instant arrived_{};
  runtime::Waits waits_;
  runtime::Span span_;
};

/// An HTTP method as a label: "GET", "POST" ...; "other" for what is none of the few.
std::string_view MethodLabel(std::string_view method);

}  // namespace coterie::net
