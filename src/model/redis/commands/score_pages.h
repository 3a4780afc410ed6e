#pragma once

#include <cstddef>
#include <functional>
#include <string_view>

#include "model/redis/commands/objects.h"

namespace coterie::redis::ordered {

/// Visits the members of a sorted set whose records lie in `range` (see Objects::Scores), until
/// `visit` returns false. It reads `expected` members first (0: all), and then ever more.
void VisitScores(Objects& objects, std::string_view key, KeyRange range, std::size_t expected,
                 KvTransaction::From side, const std::function<bool(Scored&)>& visit);

}  // namespace coterie::redis::ordered
