#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "model/redis/commands/objects.h"

namespace coterie::redis::ordered {

/// Visits `count` different elements of a collection, drawn at random, until `visit` returns false.
/// Negative: so many draws. `visit` must not change the collection.
void VisitPicked(Objects& objects, std::string_view key, std::int64_t count,
                 const std::function<bool(const Objects::Element&)>& visit);

/// A key, each with the same probability; nullopt: there is none.
std::optional<std::string> PickKey(Objects& objects);

}  // namespace coterie::redis::ordered
