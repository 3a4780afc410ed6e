#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "model/redis/commands/objects.h"

namespace coterie::redis::ordered {

/// `count` different elements of a collection, drawn at random; negative: so many draws.
std::vector<Objects::Element> PickElements(Objects& objects, std::string_view key,
                                           std::int64_t count);

}  // namespace coterie::redis::ordered
