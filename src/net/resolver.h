#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/status.h"
#include "runtime/world.h"

namespace coterie::net {

/// Whether `host` is an IPv4 or IPv6 literal.
bool IsIpAddress(const std::string& host);

/// Resolves host names with the system's resolver, without blocking the reactor. Lookups run on the
/// C library's threads, not through World::Offload: a slow name server must not delay disk writes.
/// Results are not cached, but concurrent callers share a lookup. Single reactor.
class Resolver {
 public:
  static constexpr std::size_t kLookupsMax = 256;  ///< in progress at once

  explicit Resolver(runtime::World& world) : world_(world) {}

  /// The addresses of `host`, at least one. An IP literal is returned without a lookup.
  /// Errors (not applied): kUnknownHost, kTimedOut, kOverloaded.
  runtime::Task<Result<std::vector<std::string>>> Resolve(std::string host, Instant deadline);

 private:
  struct Lookup;
  Result<std::shared_ptr<Lookup>> Start(const std::string& host);

  runtime::World& world_;
  std::map<std::string, std::shared_ptr<Lookup>> lookups_;
};

}  // namespace coterie::net
