#include "net/service_client.h"

#include <fmt/format.h>

#include <optional>
#include <utility>
#include <vector>

#include "runtime/sync.h"
#include "security/context.h"
#include "security/credentials.h"
#include "security/tls_stream.h"

namespace coterie::net {

using runtime::Task;

namespace {

/// The Host header: a name goes without its scheme's default port [RFC 9110 §4.2.3].
std::string AuthorityOf(const HttpUrl& url) {
  const bool default_port = url.address.port == (url.tls ? 443 : 80);
  return default_port && !IsIpAddress(url.address.host) ? url.address.host : ToText(url.address);
}

}  // namespace

Task<Result<ServiceClient::StreamPtr>> ServiceClient::Connect(runtime::Address service,
                                                              Instant deadline) {
  std::vector<runtime::Address> instances;
  if (discovery_) {
    COT_CO_ASSIGN(instances, discovery_(service.host));
  }
  if (instances.empty()) instances.push_back(std::move(service));
  for (std::size_t i = 0;; ++i) {
    const Duration share = (deadline - world_.Now()) / static_cast<int>(instances.size() - i);
    Result<StreamPtr> stream = co_await ConnectHost(instances[i], world_.Now() + share);
    if (stream || i + 1 == instances.size()) co_return stream;
  }
}

Task<Result<ServiceClient::StreamPtr>> ServiceClient::ConnectHost(runtime::Address service,
                                                                  Instant deadline) {
  COT_CO_ASSIGN(const std::vector<std::string> hosts,
                co_await resolver_.Resolve(service.host, deadline));
  for (std::size_t i = 0;; ++i) {
    // An address that never responds must leave time for the others.
    const Duration share = (deadline - world_.Now()) / static_cast<int>(hosts.size() - i);
    if (share <= Duration::zero()) co_return Fail(ErrorCode::kTimedOut, "the deadline had passed");
    runtime::Address address{hosts[i], service.port};
    Result<StreamPtr> stream = co_await world_.network().Connect(std::move(address), share);
    if (stream || i + 1 == hosts.size()) co_return stream;
  }
}

Task<Status> ServiceClient::Handshake(StreamPtr* stream, bool system_cas, std::string host,
                                      std::string_view alpn, Instant deadline) {
  if (host.ends_with('.')) host.pop_back();  // certificates and SNI have no final dot
  if (!system_cas) {
    if (IsIpAddress(host)) host.clear();
    const Status connected = co_await cluster_->Connected(stream, alpn, deadline, std::move(host));
    co_return connected;
  }
  if (system_cas_ == nullptr) {
    const auto loaded = std::make_shared<Result<security::Context>>();
    std::function<void()> load = [loaded] { *loaded = security::MakeServiceContext(""); };
    co_await world_.Offload(std::move(load));
    COT_CO_ASSIGN(system_cas_, std::move(*loaded));
  }
  const WallInterval wall = world_.WallNow();
  auto session = std::make_unique<security::Session>(
      system_cas_,
      security::Terms{
          .side = security::Terms::Side::kConnects,
          .certificate = verifies_ ? security::Demand::kRequired : security::Demand::kNone,
          .protocols = alpn,
          .now_s = (wall.earliest_ns / 2 + wall.latest_ns / 2) / 1'000'000'000,
          .host = std::move(host)});
  const std::optional<Status> secured = co_await runtime::WithDeadline(
      world_.executor(), security::TlsStream::Secure(&world_, stream, std::move(session)),
      deadline);
  if (secured) co_return *secured;
  co_return Fail(ErrorCode::kTimedOut, "The TLS handshake timed out.");
}

// The two sets of CAs stay apart, so that no public CA can vouch for a node of the cluster.
Task<Result<ServiceClient::StreamPtr>> ServiceClient::ConnectTls(runtime::Address service,
                                                                 std::string_view alpn,
                                                                 Instant deadline) {
  const bool system_first = cluster_ == nullptr || public_services_.contains(service);
  Error error{ErrorCode::kUntrusted, Outcome::kNotApplied, ToText(service) + ":"};
  for (int attempt = 0; attempt < (cluster_ == nullptr ? 1 : 2); ++attempt) {
    const bool system_cas = system_first == (attempt == 0);
    COT_CO_ASSIGN(StreamPtr stream, co_await Connect(service, deadline));
    const Status secured = co_await Handshake(&stream, system_cas, service.host, alpn, deadline);
    if (secured) {
      public_services_.erase(service);
      if (public_services_.size() >= kRememberedMax) public_services_.clear();
      if (system_cas) public_services_.insert(service);
      co_return stream;
    }
    error.code = secured.error().code;
    error.message += fmt::format(" With the {}: {}", system_cas ? "system's CAs" : "cluster's CA",
                                 secured.error().message);
    if (error.code == ErrorCode::kTimedOut) break;
  }
  co_return std::unexpected(std::move(error));
}

Task<Result<HttpAnswer>> ServiceClient::Call(HttpUrl url, Protocol protocol, HttpRequest request,
                                             Instant deadline, std::size_t answer_bytes_max) {
  const bool grpc = protocol == Protocol::kGrpc;
  const std::string_view alpn = grpc ? "\x02h2" : "\x08http/1.1";
  auto connecting =
      url.tls ? ConnectTls(url.address, alpn, deadline) : Connect(url.address, deadline);
  COT_CO_ASSIGN(StreamPtr stream, co_await std::move(connecting));
  const auto exchange = grpc ? ExchangeGrpc : ExchangeHttp;
  auto answer = co_await exchange(world_, std::move(stream), std::move(request), deadline,
                                  answer_bytes_max, AuthorityOf(url));
  co_return answer;
}

}  // namespace coterie::net
