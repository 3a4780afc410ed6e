#include "model/redis/types/value_condition.h"

#include <fmt/format.h>
#include <xxhash.h>

#include "model/redis/reply/text.h"

namespace coterie::redis::types {

std::string DigestOf(std::string_view value) {
  return fmt::format("{:016x}", XXH3_64bits(value.data(), value.size()));
}

std::optional<ValueCondition> ValueCondition::Parse(std::string_view word,
                                                    std::string_view operand) {
  const bool equal = IsWord(word, "ifeq") || IsWord(word, "ifdeq");
  if (!equal && !IsWord(word, "ifne") && !IsWord(word, "ifdne")) return std::nullopt;
  return ValueCondition{.equal = equal, .by_digest = word.size() == 5, .operand = operand};
}

std::optional<bool> ValueCondition::Evaluate(const KeyCall& call) const {
  constexpr std::size_t kDigestDigits = 16;
  if (call.keys.TypeOf(call[1]) == ObjectType::kNone) return !equal;
  if (by_digest && operand.size() != kDigestDigits) {
    call.reply.Error("ERR must be exactly 16 hexadecimal characters");
    return std::nullopt;
  }
  if (!by_digest && call.keys.LengthOf(call[1]) != operand.size()) return !equal;
  const std::string_view value = call.keys.StringOf(call[1]).value_or("");
  return (by_digest ? IsWord(operand, DigestOf(value)) : value == operand) == equal;
}

}  // namespace coterie::redis::types
