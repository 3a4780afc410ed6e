#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "model/redis/types/key_view.h"
#include "model/redis/types/value_condition.h"

// The commands of this folder, a file a type; and what others share with them.
namespace coterie::redis::types {

KeyHandler ExistenceHandler(CommandId id);
KeyHandler StringHandler(CommandId id);
/// Hashes and sets, and what sorted sets have in common with them.
KeyHandler CollectionHandler(CommandId id);
KeyHandler SetAlgebraHandler(CommandId id);
KeyHandler SortedSetHandler(CommandId id);
KeyHandler SortedRangeHandler(CommandId id);
KeyHandler SortedAlgebraHandler(CommandId id);

/// How a number names an instant: as behind SET's EX, PX, EXAT, PXAT.
enum class Timing : std::uint8_t { kSeconds, kMilliseconds, kUnixSeconds, kUnixMilliseconds };
/// nullopt: `word` is not EX, PX, EXAT or PXAT.
std::optional<Timing> TimingOf(std::string_view word);
/// The instant, in milliseconds since the epoch, that `text` names. nullopt, with the error
/// written: not an integer, not in range, or, unless `past` is allowed, not positive.
std::optional<std::int64_t> ParseInstant(const KeyCall& call, std::string_view text, Timing timing,
                                         bool past = false);

/// The options of SET, GETEX and MSETEX.
struct StringOptions {
  bool nx = false, xx = false, get = false, keep_ttl = false, persist = false;
  std::optional<Timing> timing;
  std::string_view instant;  ///< with `timing`
  std::optional<ValueCondition> condition;
};
/// Those from words[first] on. Returns nullopt after writing an error.
std::optional<StringOptions> ParseStringOptions(const KeyCall& call, std::size_t first);

/// As ZRANGE answers: members, each with its score (in RESP3 as pairs) if asked.
void ReplyMembers(Reply& reply, const std::vector<Scored>& members, bool with_scores);

}  // namespace coterie::redis::types
