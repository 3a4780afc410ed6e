#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace coterie::door::queues {

/// A message as it is delivered. Its consumer has it until it is settled or its lock expires.
struct Message {
  std::string id;       ///< "PARTITION-OFFSET"
  std::string receipt;  ///< "PARTITION-OFFSET-NUMBER": another one each time it is given
  std::uint32_t deliveries = 0;
  std::int64_t sent_ms = 0;
  std::string reason;  ///< of a dead letter
  std::optional<std::string> key;
  std::string body;
  std::vector<std::pair<std::string, std::string>> headers;
};

}  // namespace coterie::door::queues
