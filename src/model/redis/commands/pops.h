#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "model/redis/commands/list.h"
#include "model/redis/commands/objects.h"

// What commands that take elements share, whether they wait for them or not.
namespace coterie::redis::ordered {

/// "LEFT" or "RIGHT".
std::optional<List::End> ParseEnd(std::string_view word);
/// LMOVE and its like, from words[1] to words[2].
void MoveElement(const Call& call, List::End from, List::End to);
/// Removes up to `count` members with the lowest or the highest scores, and answers them, the
/// outermost first.
std::vector<Scored> TakeScored(Objects& objects, std::string_view key, bool lowest,
                               std::int64_t count);

/// How long a command may wait, in milliseconds; 0: forever. nullopt with the error written.
std::optional<std::int64_t> ParseTimeout(const Call& call);

}  // namespace coterie::redis::ordered
