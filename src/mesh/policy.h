#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>
#include "base/status.h"

namespace coterie::mesh {

/// The instances of a service, or those of them that have a tag.
struct Target {
  std::string service;
  std::string tag{};
  /// "web" or "web/v2".
  std::string name() const { return tag.empty() ? service : service + '/' + tag; }
  static Target Parse(std::string_view name);
  friend auto operator<=>(const Target&, const Target&) = default;
};
using Split = std::map<Target, std::uint32_t>;

/// What happens to the requests that a route matches. Zero durations and limits are not set.
struct Handling {
  struct Retries {
    std::uint32_t attempts = 3;  ///< including the first
    std::uint32_t per_try_timeout_ms = 0;
    /// By default only failures after which the request is known not to have been processed.
    std::vector<std::string> on{"connect-failure", "refused-stream"};
  };
  struct Fault {
    std::uint32_t delay_ms = 0;
    std::uint32_t abort_status = 0;
    double percent = 100;
  };
  Split split;
  std::uint32_t timeout_ms = 0;
  Retries retries;
  std::optional<Target> mirror;
  double mirror_percent = 100;
  Fault fault;
};

/// The traffic policy of one service; docs/use/service-mesh.md describes the fields.
struct Policy {
  enum class Protocol : std::uint8_t { kHttp, kHttp1, kHttp2, kTcp };
  enum class Balancing : std::uint8_t { kRoundRobin, kLeastRequest, kRingHash };
  struct Route {
    std::string path;
    bool exact = false;
    std::map<std::string, std::string> headers;
    Handling handling;
  };
  struct CircuitBreaker {
    std::uint32_t connections = 1'000'000;
    std::uint32_t pending = 1'000'000;
    std::uint32_t requests = 1'000'000;
  };
  struct OutlierEjection {
    std::uint32_t consecutive_errors = 5;
    std::uint32_t duration_ms = 30'000;
    std::uint32_t max_percent = 50;
  };
  struct Drain {
    std::vector<std::string> instances, tags, sites;
  };

  /// That of a service without a policy.
  explicit Policy(std::string name);

  std::string service;
  Protocol protocol = Protocol::kHttp;
  Balancing balancing = Balancing::kRoundRobin;
  std::string hash_header;
  bool prefer_local_site = false;
  std::vector<Route> routes;  ///< the last matches every request
  double retry_budget_percent = 20;
  std::uint32_t retry_budget_minimum = 100;
  CircuitBreaker circuit_breaker;
  std::optional<OutlierEjection> outlier_ejection;
  Drain drain;
  std::optional<std::vector<std::string>> allow;  ///< nullopt: the mesh's default
  std::vector<std::string> deny;
  bool require_mtls = false;
  bool failover = false;  ///< a split leaves out its destinations that have no instance to call
};

inline constexpr std::size_t kPolicyBytesMax = 64u << 10;
/// 1 to 63 lower-case letters, digits, '-', '_' and '.', the first a letter or digit. Only services
/// with such names have policies and identities.
bool IsServiceName(std::string_view name);
Status CheckServiceName(std::string_view name);
/// Whether it can be the name of an HTTP header or method.
bool IsHttpToken(std::string_view text);
bool HasControlCharacter(std::string_view text);
/// Checks all that does not depend on other services. Error kInvalidArgument.
Result<Policy> ParsePolicy(std::string_view json);
/// Also refuses fields that could have no effect, which stored policies may have.
Result<Policy> ParseNewPolicy(std::string_view json);

}  // namespace coterie::mesh
