#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "model/redis/words/words.h"

namespace coterie::redis {

inline constexpr std::string_view kCrossSlotError =
    "CROSSSLOT Keys in request don't hash to the same slot";

/// The hash slot that a command works in.
struct CommandSlot {
  /// That of its first key. nullopt: it has none, or its arguments are malformed.
  std::optional<std::uint32_t> slot;
  /// Redis's error, without its leading '-', if the command may also use keys of other slots.
  std::string_view error;
};

CommandSlot SlotOfCommand(const Command& command, Words words);
CommandSlot SlotOfCommand(const Command& command, const OwnedWords& words);

}  // namespace coterie::redis
