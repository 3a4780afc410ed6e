#include "model/redis/words/command_slot.h"

#include <vector>

#include "model/redis/reply/text.h"
#include "model/redis/words/command_keys.h"
#include "placement/cluster_map.h"
#include "placement/hash_slot.h"

namespace coterie::redis {
namespace {

/// Most commands have one key at a fixed position, which is found without allocating.
bool HasOneFixedKey(const Command& command, std::size_t words) {
  return command.first > 0 && command.first == command.last && (command.flags & kMovable) == 0 &&
         static_cast<std::size_t>(command.first) < words;
}

/// A pattern of SORT names keys of one slot only if a hash tag ends before its '*'.
bool PatternStaysInSlot(std::string_view pattern, std::uint32_t slot) {
  const std::size_t star = pattern.find('*');
  if (star == std::string_view::npos) return true;  // it names no key
  const std::string_view fixed = pattern.substr(0, star);
  return placement::HashedPart(fixed).size() < fixed.size() && placement::HashSlot(fixed) == slot;
}

std::string_view SortPatternError(Words words, std::uint32_t slot) {
  for (std::size_t i = 2; i + 1 < words.size(); ++i) {
    const bool by = IsWord(words[i], "by");
    const bool pattern = by || IsWord(words[i], "get");
    if (pattern && !PatternStaysInSlot(words[i + 1], slot)) {
      return by ? "ERR BY option of SORT denied in Cluster mode when keys formed by the pattern "
                  "may be in different slots."
                : "ERR GET option of SORT denied in Cluster mode when keys formed by the pattern "
                  "may be in different slots.";
    }
    if (pattern || IsWord(words[i], "store")) ++i;
  }
  return {};
}

}  // namespace

CommandSlot SlotOfCommand(const Command& command, Words words) {
  if (HasOneFixedKey(command, words.size())) {
    return {.slot = placement::HashSlot(words[static_cast<std::size_t>(command.first)])};
  }
  if (!command.AcceptsWords(words.size())) return {};
  const auto positions = KeyPositions(command, words);
  if (!positions || positions->empty()) return {};
  const std::uint32_t slot = placement::HashSlot(words[positions->front()]);
  for (std::size_t i = 1; i < positions->size(); ++i) {
    if (placement::HashSlot(words[(*positions)[i]]) != slot) {
      return {.slot = slot, .error = kCrossSlotError};
    }
  }
  const bool sorts = command.id == CommandId::kSort || command.id == CommandId::kSortRo;
  return {.slot = slot, .error = sorts ? SortPatternError(words, slot) : std::string_view()};
}

CommandSlot SlotOfCommand(const Command& command, const OwnedWords& words) {
  if (HasOneFixedKey(command, words.size())) {
    return {.slot = placement::HashSlot(words[static_cast<std::size_t>(command.first)])};
  }
  const std::vector<std::string_view> views(words.begin(), words.end());
  return SlotOfCommand(command, Words(views));
}

}  // namespace coterie::redis
