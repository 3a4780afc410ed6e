#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "model/redis/words/command_table.h"

namespace coterie::redis {

/// A command and its arguments; the name may have any case. They refer to the connection's input.
using Words = std::span<const std::string_view>;
/// A copy, for a command that waits.
using OwnedWords = std::vector<std::string>;

}  // namespace coterie::redis
