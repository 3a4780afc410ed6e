#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/metrics.h"
#include "net/http_call.h"
#include "net/http_url.h"
#include "net/service_client.h"
#include "resilience/circuit_breaker.h"
#include "resilience/retry.h"
#include "runtime/world.h"

namespace coterie::net {

/// A request to a service that is not this cluster's.
struct OutgoingRequest {
  HttpUrl to;
  std::string method = "GET";
  Headers headers{};
  std::string body{};
  /// The same for every attempt of the same thing: goes along as Idempotency-Key. "": it has none.
  std::string key{};
  std::uint32_t attempt = 1;  ///< of who counts them by itself
  std::size_t answer_bytes_max = 64u << 10;
  Duration patience = Duration::max();  ///< with one attempt of Call
  /// A unary call of the method at `to`, whose message is `body`. It is answered 200 and a message,
  /// or the status of HTTP that stands for its code, and what was said.
  bool grpc = false;
  /// Without an answer by then it is sent once more beside the first, if it may be repeated and the
  /// service has a budget [gRPC-Retry, hedging]. Zero: never.
  Duration hedge_after{};
};

/// The one way out to services: each has a circuit breaker and a budget of retries, by its address.
/// Every request says how long its answer is waited for (Coterie-Timeout-Ms), so that whoever it
/// makes others wait for can give up in time. Single reactor.
class Outgoing {
 public:
  static constexpr std::size_t kCallsMax = 1000;     ///< under way at once
  static constexpr std::size_t kServicesMax = 1000;  ///< remembered: those called last

  /// Both outlive it. `credentials`: the cluster's, for https; null: it has none.
  Outgoing(runtime::World& world, security::Credentials* credentials);

  /// One attempt. Whatever the service answers is an answer, its refusals, too. Errors: those of
  /// ServiceClient::Call; ErrorCode::kLeftAlone: the service has failed too often (not applied);
  /// kOverloaded: more than kCallsMax.
  runtime::Task<Result<HttpAnswer>> Once(OutgoingRequest request, Instant deadline);

  /// As often as `policy` says, while the service has a budget and there is time: after what did
  /// not happen, and after what may have happened if it has a key, or is a GET, HEAD, PUT or
  /// DELETE. 429, 500, 502, 503 and 504 are such failures. What the service says of when to come
  /// back (Retry-After) holds.
  runtime::Task<Result<HttpAnswer>> Call(OutgoingRequest request, resilience::RetryPolicy policy,
                                         Instant deadline);

  /// When a service is worth asking again; now, or earlier: at once.
  Instant LeftAloneUntil(const runtime::Address& service) const;

  void SetDiscovery(ServiceClient::Discovery discovery) {
    client_.SetDiscovery(std::move(discovery));
  }

  struct Breaker {
    std::string service;
    resilience::CircuitBreaker::State state{};
    Duration left{};             ///< until it is tried again, if it is open
    std::uint32_t calls = 0;     ///< in the last ten seconds
    std::uint32_t failures = 0;  ///< of them
    std::uint64_t refused = 0;   ///< calls that were not made, ever
    std::uint32_t under_way = 0;
  };
  std::vector<Breaker> breakers() const;

 private:
  struct Service {
    resilience::CircuitBreaker breaker{};
    resilience::RetryBudget budget{};
    std::uint64_t refused = 0;
    std::uint32_t under_way = 0;
    Instant last{};  // that it was called
  };
  class UnderWay;
  runtime::Task<Result<HttpAnswer>> Send(const OutgoingRequest* request, Instant deadline);
  runtime::Task<Result<HttpAnswer>> SendTwice(const OutgoingRequest* request, Instant deadline);
  Service& ServiceAt(const runtime::Address& address);

  runtime::World& world_;
  security::Credentials* const credentials_;
  ServiceClient client_;
  std::map<runtime::Address, Service> services_;
  std::size_t under_way_ = 0;
  const std::shared_ptr<const Metrics::Source> told_;
};

/// How long an answer asks to wait; zero: it does not.
Duration RetryAfterOf(const HttpAnswer& answer, runtime::World& world);

}  // namespace coterie::net
