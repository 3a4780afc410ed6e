#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <string_view>

#include "net/http_call.h"
#include "net/http_url.h"
#include "net/resolver.h"
#include "security/session.h"

namespace coterie::net {

/// Calls users' services by URL. The host name is resolved for each call, and is sent in Host and
/// as SNI. An https server needs a certificate for the URL's host from the cluster's CA or from one
/// of the system's. If the host is an IP address, any node certificate of the cluster will also do.
/// Single reactor.
class ServiceClient {
 public:
  enum class Protocol : std::uint8_t { kHttp1, kGrpc };

  /// Both outlive it. `cluster` is null in a cluster without TLS.
  ServiceClient(runtime::World& world, security::Credentials* cluster)
      : world_(world), cluster_(cluster), resolver_(world) {}

  /// One request on a new connection. Errors: those of Resolver::Resolve and AskHttp.
  runtime::Task<Result<HttpAnswer>> Call(HttpUrl url, Protocol protocol, HttpRequest request,
                                         Instant deadline, std::size_t answer_bytes_max);

  using StreamPtr = std::unique_ptr<runtime::Stream>;
  /// A plain connection to the first of the service's addresses that accepts it.
  runtime::Task<Result<StreamPtr>> Connect(runtime::Address service, Instant deadline);

  /// Returns the instances that a host name stands for, in the order to try them. Empty: the name
  /// is left to the system's resolver.
  using Discovery = std::function<Result<std::vector<runtime::Address>>(const std::string& host)>;
  void SetDiscovery(Discovery discovery) { discovery_ = std::move(discovery); }
  /// Accepts any server certificate, for health checks that ask for it. Requires: no `cluster`.
  void SkipVerification() { verifies_ = false; }

 private:
  static constexpr std::size_t kRememberedMax = 1000;

  runtime::Task<Result<StreamPtr>> ConnectHost(runtime::Address service, Instant deadline);
  runtime::Task<Result<StreamPtr>> ConnectTls(runtime::Address service, std::string_view alpn,
                                              Instant deadline);
  runtime::Task<Status> Handshake(StreamPtr* stream, bool system_cas, std::string host,
                                  std::string_view alpn, Instant deadline);

  runtime::World& world_;
  security::Credentials* const cluster_;
  Resolver resolver_;
  Discovery discovery_;
  bool verifies_ = true;
  security::Context system_cas_;  // loaded on first use
  /// Services last verified by the system's CAs, which are therefore tried first.
  std::set<runtime::Address> public_services_;
};

}  // namespace coterie::net
