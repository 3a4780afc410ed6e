#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "base/status.h"
#include "model/streams/settings.h"

namespace coterie::door::kafka {

/// Whether a topic may have that name: 249 letters, digits, '.', '_' and '-' at most.
constexpr bool IsTopicName(std::string_view name) {
  constexpr std::size_t kBytesMax = 249;
  constexpr std::string_view kLegal =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
  return !name.empty() && name.size() <= kBytesMax && name != "." && name != ".." &&
         name.find_first_not_of(kLegal) == name.npos;
}

/// An empty value restores a setting's default, but in Kafka an empty cleanup.policy keeps all
/// records. Taking it for `delete` would lose them. Errors: kInvalidArgument.
inline Status CheckNotEmpty(std::string_view name, std::optional<std::string_view> value) {
  if (name != "cleanup.policy" || value != "") return Ok();
  return Fail(ErrorCode::kInvalidArgument,
              "cleanup.policy must not be empty; to keep all records, set retention.ms=-1.");
}

}  // namespace coterie::door::kafka
