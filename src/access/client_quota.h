#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

namespace coterie::access {

/// In the place of a user's name: each user that has no quota of its own.
inline constexpr std::string_view kDefaultUser("\0", 1);

/// The Kafka clients that share a quota. A part that is "" does not matter.
struct QuotaEntity {
  std::string user;
  std::string client_id;
  friend auto operator<=>(const QuotaEntity&, const QuotaEntity&) = default;
};

/// Bytes a second on each node; 0: not set.
struct ClientQuota {
  std::uint64_t produce_bytes = 0;
  std::uint64_t fetch_bytes = 0;
  friend bool operator==(const ClientQuota&, const ClientQuota&) = default;
};

using ClientQuotas = std::map<QuotaEntity, ClientQuota>;

}  // namespace coterie::access
