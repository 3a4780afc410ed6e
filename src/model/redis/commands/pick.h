#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "model/redis/commands/objects.h"

namespace coterie::redis::ordered {

/// `count` different elements of a collection, drawn at random; negative: so many draws.
std::vector<Objects::Element> PickElements(Objects& objects, std::string_view key,
                                           std::int64_t count);

/// A key, each with the same probability; nullopt: there is none.
std::optional<std::string> PickKey(Objects& objects);

}  // namespace coterie::redis::ordered
