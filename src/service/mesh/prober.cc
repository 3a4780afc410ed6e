#include "service/mesh/prober.h"

#include <fmt/format.h>
#include <google/protobuf/wrappers.pb.h>
#include <algorithm>
#include "mesh/registration.h"

namespace coterie::mesh {
namespace {

using runtime::Task;
using Finding = Prober::Finding;

constexpr Duration kDefaultProbeTimeout = 10s;
constexpr std::size_t kProbeBodyBytesMax = 1u << 20;
constexpr std::size_t kProbeOutputBytes = 1024;
constexpr int kRedirectsMax = 10;

Task<Result<Finding>> ProbeTcp(net::ServiceClient* client, const Probe* probe, Instant deadline) {
  COT_CO_ASSIGN(const net::HttpUrl url, UrlOf(*probe));
  COT_CO_TRY(co_await client->Connect(url.address, deadline));
  co_return Finding{PASSING, fmt::format("TCP connect {}: Success", probe->target())};
}

/// Only a redirect within the same server is followed, so that a service cannot make nodes call an
/// address that its registration does not name.
std::optional<std::string> RedirectedPath(const net::HttpUrl& from, const net::HttpAnswer& answer) {
  const auto location =
      std::ranges::find(answer.headers, "location", &net::Headers::value_type::first);
  if (answer.status / 100 != 3 || location == answer.headers.end()) return std::nullopt;
  const std::string origin =
      location->second.starts_with('/') ? "http://" + ToText(from.address) : "";
  const auto to = net::ParseHttpUrl(origin + location->second);
  return to && to->address == from.address ? std::optional(to->path) : std::nullopt;
}

Task<Result<Finding>> ProbeHttp(net::ServiceClient* client, const Probe* probe, Instant deadline) {
  COT_CO_ASSIGN(const net::HttpUrl url, UrlOf(*probe));
  net::HttpRequest request{.method = probe->method(), .path = url.path, .body = probe->body()};
  for (const Label& header : probe->headers())
    request.headers.emplace_back(header.name(), header.value());
  if (LabelOf(probe->headers(), "user-agent").empty())
    request.headers.emplace_back("user-agent", "Coterie Health Check");
  for (int redirects = 0;; ++redirects) {
    COT_CO_ASSIGN(const net::HttpAnswer answer,
                  co_await client->Call(url, net::ServiceClient::Protocol::kHttp1, request,
                                        deadline, kProbeBodyBytesMax));
    if (const auto path = RedirectedPath(url, answer);
        path && redirects < kRedirectsMax && !probe->no_redirects()) {
      request.path = *path;
      continue;
    }
    const Health failure = answer.status == 429 ? WARNING : CRITICAL;
    co_return Finding{answer.status / 100 == 2 ? PASSING : failure,
                      fmt::format("HTTP {} {}: {} Output: {}", probe->method(), probe->target(),
                                  answer.status, answer.body.substr(0, kProbeOutputBytes))};
  }
}

// Both messages of grpc.health.v1 have one field, so the wrapper types encode them.
Task<Result<Finding>> ProbeGrpc(net::ServiceClient* client, const Probe* probe, Instant deadline) {
  constexpr int kServing = 1;
  COT_CO_ASSIGN(const net::HttpUrl url, UrlOf(*probe));
  google::protobuf::BytesValue service;
  service.set_value(url.path);
  const net::HttpRequest request{.path = "/grpc.health.v1.Health/Check",
                                 .body = service.SerializeAsString()};
  COT_CO_ASSIGN(const net::HttpAnswer answer,
                co_await client->Call(url, net::ServiceClient::Protocol::kGrpc, request, deadline,
                                      kProbeOutputBytes));
  google::protobuf::Int32Value status;
  const bool serving =
      answer.status == 200 && status.ParseFromString(answer.body) && status.value() == kServing;
  const std::string failure =
      answer.status == 200 ? "not serving" : answer.body.substr(0, kProbeOutputBytes);
  co_return Finding{serving ? PASSING : CRITICAL, fmt::format("gRPC check {}: {}", probe->target(),
                                                              serving ? "success" : failure)};
}

}  // namespace

Prober::Prober(runtime::World& world)
    : world_(world),
      verifying_(world, nullptr),
      trusting_(world, nullptr),
      running_(world.executor(), kProbesAtOnceMax) {
  trusting_.SkipVerification();
}

Task<std::optional<Finding>> Prober::Run(const Probe* probe) {
  const auto permit = co_await running_.Acquire(1);
  const Instant deadline =
      world_.Now() + (probe->timeout_ms() == 0 ? kDefaultProbeTimeout : 1ms * probe->timeout_ms());
  auto* run = probe->type() == Probe::HTTP ? ProbeHttp : ProbeTcp;
  if (probe->type() == Probe::GRPC) run = ProbeGrpc;
  const Result<Finding> finding =
      co_await run(probe->skip_verify() ? &trusting_ : &verifying_, probe, deadline);
  if (finding) co_return *finding;
  const Error& error = finding.error();
  if (error.code == ErrorCode::kNoDescriptors || error.code == ErrorCode::kOverloaded)
    co_return std::nullopt;
  co_return Finding{CRITICAL, fmt::format("{}: {}", probe->target(), error.message)};
}

}  // namespace coterie::mesh
