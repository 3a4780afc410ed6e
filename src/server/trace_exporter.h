#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/metrics.h"
#include "base/status.h"
#include "net/service_client.h"
#include "node/host/config.h"
#include "runtime/scope.h"
#include "runtime/tracer.h"
#include "runtime/world.h"
#include "server/otlp.h"

namespace coterie::server {

/// Sends the tracer's spans to a collector as OTLP over HTTP. Requests never wait for it: while the
/// collector is slow or down, the tracer's queue fills and spans are dropped. On the first reactor.
class TraceExporter {
 public:
  /// Both outlive it. `credentials` is null in a cluster without TLS.
  TraceExporter(runtime::World& world, security::Credentials* credentials);

  /// Checks the endpoint and reads the headers, if the configuration has them. Error
  /// kInvalidConfig.
  runtime::Task<Status> Configure(const node::NodeConfig* config);
  /// Enables the tracer and starts exporting, if there is an endpoint.
  void Start(OtlpResource resource);
  /// Stops exporting, after one attempt to send the remaining spans by `deadline`.
  runtime::Task<void> Stop(Instant deadline);

 private:
  static constexpr std::size_t kBatchSpansMax = 512;
  static constexpr Duration kExportInterval = 1s;
  static constexpr Duration kRequestTimeout = 10s;
  /// A batch is retried for this long. Then it is dropped, with the others that were waiting.
  static constexpr Duration kRetryFor = 30s;

  runtime::Task<Status> LoadHeaders();
  runtime::Task<void> Loop();
  runtime::Task<void> ExportPending(Instant deadline, bool retries);
  runtime::Task<Result<net::HttpAnswer>> Post(std::string body, Instant deadline, bool retries);
  void NoteFailure(std::string_view reason);
  void CollectMetrics(MetricSamples& out) const;

  runtime::World& world_;
  net::ServiceClient client_;
  net::HttpUrl endpoint_;  // its path is empty if there is none
  std::string headers_file_;
  net::Headers headers_;
  OtlpResource resource_;
  std::vector<std::unique_ptr<runtime::SpanRecord>> pending_;  // taken from the tracer, not sent
  bool failing_ = false;  // a failure has been logged, and no success since
  bool headers_unreadable_ = false;
  std::uint64_t exported_ = 0;
  std::uint64_t failed_ = 0;
  const std::shared_ptr<const Metrics::Source> metrics_;
  runtime::Scope scope_;
};

}  // namespace coterie::server
