#pragma once

#include <cstdint>
#include <string>

#include "access/client_quota.h"
#include "door/kafka/call.h"

namespace coterie::door::kafka {

/// The byte rate that applies to one request. As in Kafka, the request is served at once, and the
/// connection's next request waits until the average rate is within the quota again.
class ByteQuota {
 public:
  using Rate = std::uint64_t access::ClientQuota::*;

  /// Finds the most specific quota that has this rate, in Kafka's order.
  ByteQuota(const Call& call, Rate rate);

  /// Lowers the size of a fetch to one second's worth.
  std::int32_t Limit(std::int32_t bytes) const;
  /// Returns the response's throttle time.
  Duration Charge(Call& call, std::uint64_t bytes) const;

 private:
  std::uint64_t per_second_ = 0;  // 0: there is no quota
  std::string account_;
};

}  // namespace coterie::door::kafka
