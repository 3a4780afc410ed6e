#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "runtime/task.h"

namespace coterie::redis::ordered {

/// The keys of a keyspace that have a TTL, for INFO.
struct ExpiringKeys {
  /// As Context::operation of a DBSIZE, asks for this instead. The reply is "+COUNT MEAN_TTL_MS".
  static constexpr std::string_view kOperation = "expiring";

  /// Counts a key, unless it has no deadline (0) or has expired.
  void Add(std::uint64_t at_ms, std::int64_t now_ms) {
    if (static_cast<std::int64_t>(at_ms) <= now_ms) return;
    ++count;
    ttl_sum_ms += static_cast<double>(static_cast<std::int64_t>(at_ms) - now_ms);
  }
  std::uint64_t mean_ttl_ms() const {
    return count == 0 ? 0 : static_cast<std::uint64_t>(ttl_sum_ms / static_cast<double>(count));
  }

  std::uint64_t count = 0;
  double ttl_sum_ms = 0;
};

runtime::Task<std::string> EncodeExpiring(runtime::Task<Result<ExpiringKeys>> count);
/// nullopt: the reply is an error.
std::optional<ExpiringKeys> DecodeExpiring(std::string_view reply);

}  // namespace coterie::redis::ordered
