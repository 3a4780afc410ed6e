#pragma once

#include <optional>
#include <string_view>

#include "base/coding.h"
#include "model/kv/command_options.h"

// The commands of the Redis model are field 14 of Command, as bytes: a kind, and then its fields.
namespace coterie::kv {

inline constexpr char kRedisCommandTag = (14 << 3) | 2;
inline constexpr char kSwitchKind = 1;
inline constexpr char kKeepHistoryKind = 2;
inline constexpr char kEffectsKind = 3;
inline constexpr char kClearKind = 4;  // since version 12

/// nullopt: the command is not of that kind.
inline std::optional<std::string_view> FieldsOfRedisCommand(std::string_view command, char kind) {
  if (!command.starts_with(kRedisCommandTag)) return std::nullopt;
  TakeOptions(command);
  command.remove_prefix(1);
  const auto in = GetLengthPrefixed(command);
  if (!in || !command.empty() || !in->starts_with(kind)) return std::nullopt;
  return in->substr(1);
}

}  // namespace coterie::kv
