#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "model/redis/types/key_view.h"

namespace coterie::redis::types {

/// What DIGEST returns: the XXH3 hash of `value` in 16 hexadecimal digits.
std::string DigestOf(std::string_view value);

/// IFEQ, IFNE, IFDEQ or IFDNE, with its operand.
struct ValueCondition {
  bool equal = true;
  bool by_digest = false;
  std::string_view operand;

  /// nullopt: `word` is none of the four.
  static std::optional<ValueCondition> Parse(std::string_view word, std::string_view operand);
  /// Whether it holds for the string at words[1]. A missing key equals nothing. Returns nullopt
  /// after writing an error.
  std::optional<bool> Evaluate(const KeyCall& call) const;
};

}  // namespace coterie::redis::types
