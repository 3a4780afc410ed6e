#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>
#include "base/random.h"
#include "mesh/registry.h"

namespace coterie::mesh {

/// What a DNS name stands for.
struct DnsName {
  enum class Kind : std::uint8_t {
    kApex,
    kBranch,  ///< it has no records, but names below it may
    kService,
    kQuery,  ///< a prepared query
    kHost,
    kAddress,  ///< an IP address in hexadecimal
    kUnknown,
  };
  std::string domain;
  Kind kind = Kind::kUnknown;
  std::string subject{};
  std::string tag{};
  std::string site{};  ///< or the datacenter; empty: the name has neither
};

/// nullopt: it is in neither `consul` nor the configured domain.
std::optional<DnsName> ParseDnsName(std::string_view name, const Settings& settings);

/// The available instances for a name of kind kService, as seen from `own_site`.
std::vector<Endpoint> Discover(const Registry& registry, const DnsName& name,
                               std::string_view own_site);
/// Keeps `count` endpoints at most, drawn one after another by their weights.
void DrawByWeight(std::vector<Endpoint>& endpoints, std::size_t count, Random& random);

inline std::string SpiffeId(std::string_view service) {
  return std::string("spiffe://coterie/service/").append(service);
}

}  // namespace coterie::mesh
