#include "model/redis/words/key_specs.h"

#include <algorithm>

#include "model/redis/reply/text.h"

namespace coterie::redis {
namespace {

constexpr int kCounted = KeySpec::kCounted;
constexpr KeySpec kSpecs[] = {
#define COT_KEYS(command, ...) KeySpec{CommandId::command, __VA_ARGS__},
#include "model/redis/words/key_specs.inc"
#undef COT_KEYS
};

/// The word that a specification begins at; -1: there is none.
int BeginOf(const KeySpec& spec, Words words) {
  if (spec.keyword.empty()) return spec.first;
  const auto size = static_cast<int>(words.size());
  for (int i = spec.first < 0 ? size + spec.first : spec.first; i >= 0 && i < size; ++i)
    if (IsWord(words[static_cast<std::size_t>(i)], ToLower(spec.keyword))) return i + 1;
  return -1;
}

/// BITFIELD that changes nothing.
bool OnlyGets(Words words) {
  for (std::size_t i = 2; i < words.size(); ++i) {
    if (!IsWord(words[i], "get") && !IsWord(words[i], "overflow")) return false;
    i += IsWord(words[i], "get") ? 2 : 1;
  }
  return true;
}

/// Of commands for which no specification says it, but their words; "": the specifications do.
std::string_view FlagsByWords(CommandId command, Words words, std::size_t place) {
  const auto has = [&](std::size_t from, std::string_view name) {
    return std::ranges::any_of(words.subspan(std::min(from, words.size())),
                               [name](auto word) { return IsWord(word, name); });
  };
  const bool makes = words.size() > 1 && ToLower(words[1]).starts_with("create");
  switch (command) {
    case CommandId::kSet:
      if (has(3, "get")) return "";
      return has(3, "ifeq") || has(3, "ifne") || has(3, "ifdeq") || has(3, "ifdne") ? "RW update"
                                                                                    : "OW update";
    case CommandId::kDelex:
      return words.size() == 2 ? "RM delete" : "";
    case CommandId::kBitfield:
      return OnlyGets(words) ? "RO access" : "";
    case CommandId::kSort:
      return place > 1 ? "OW update" : "";
    case CommandId::kObject:
    case CommandId::kMemory:
      return "RO";
    case CommandId::kXinfo:
      return "RO access";
    case CommandId::kXgroup:
      if (makes) return "RW insert";
      return IsWord(words[1], "setid") ? "RW update" : "RW delete";
    default:
      return "";
  }
}

}  // namespace

std::span<const KeySpec> KeySpecsOf(CommandId command) {
  const auto found = std::ranges::equal_range(kSpecs, command, {}, &KeySpec::command);
  return {found.begin(), found.end()};
}

std::string_view KeyFlags(CommandId command, Words words, std::size_t place) {
  const std::string_view by_words = FlagsByWords(command, words, place);
  if (!by_words.empty()) return by_words;
  const auto size = static_cast<int>(words.size());
  const auto at = static_cast<int>(place);
  for (const KeySpec& spec : KeySpecsOf(command)) {
    int begin = BeginOf(spec, words);
    if (begin < 0 || begin >= size) continue;
    int last = spec.last < 0 ? size + spec.last : begin + spec.last;
    if (spec.last == kCounted) {
      const auto count = ParseInteger(words[static_cast<std::size_t>(begin)]).value_or(0);
      last = begin + (spec.step * static_cast<int>(std::clamp<std::int64_t>(count, 0, size)));
      ++begin;
    }
    if (spec.limit > 1) last = begin + (size - begin) / spec.limit - 1;
    if (at >= begin && at <= last && (at - begin) % spec.step == 0) return spec.flags;
  }
  return "";
}

}  // namespace coterie::redis
