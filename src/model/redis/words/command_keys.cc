#include "model/redis/words/command_keys.h"

#include <algorithm>

#include "model/redis/reply/text.h"

namespace coterie::redis {
namespace {

/// `count` of them from `first` on; nullopt if there are not so many words.
std::optional<std::vector<std::size_t>> Run(std::size_t first, std::int64_t count, Words words) {
  if (count < 1 || static_cast<std::uint64_t>(count) > words.size() - std::min(first, words.size()))
    return std::nullopt;
  std::vector<std::size_t> keys;
  for (std::size_t i = 0; i < static_cast<std::size_t>(count); ++i) keys.push_back(first + i);
  return keys;
}

std::optional<std::vector<std::size_t>> Counted(std::size_t at, Words words) {
  const auto count = ParseInteger(words[at]);
  if (!count) return std::nullopt;
  return Run(at + 1, *count, words);
}

/// MSETEX: a count, and then so many pairs of a key and a value.
std::optional<std::vector<std::size_t>> CountedPairs(Words words) {
  const auto count = ParseInteger(words[1]);
  if (!count || *count < 1 || *count > (std::ssize(words) - 2) / 2) return std::nullopt;
  std::vector<std::size_t> keys(static_cast<std::size_t>(*count));
  for (std::size_t i = 0; i < keys.size(); ++i) keys[i] = 2 + (2 * i);
  return keys;
}

/// XREAD and XREADGROUP: half of what follows STREAMS.
std::optional<std::vector<std::size_t>> AfterStreams(Words words) {
  for (std::size_t i = 1; i < words.size(); ++i) {
    if (!IsWord(words[i], "streams")) {
      if (IsWord(words[i], "group")) {
        i += 2;
      } else if (IsWord(words[i], "count") || IsWord(words[i], "block") ||
                 IsWord(words[i], "claim")) {
        ++i;
      }
      continue;
    }
    const std::size_t rest = words.size() - i - 1;
    if (rest == 0 || rest % 2 != 0) return std::nullopt;
    return Run(i + 1, static_cast<std::int64_t>(rest / 2), words);
  }
  return std::nullopt;
}

std::optional<std::vector<std::size_t>> AndStore(std::size_t store,
                                                 std::optional<std::vector<std::size_t>> keys) {
  if (keys) keys->insert(keys->begin(), store);
  return keys;
}

/// The key at words[1], and the one behind the last STORE or STOREDIST.
std::vector<std::size_t> WithStore(const Command& command, Words words) {
  std::vector<std::size_t> keys = {1};
  const bool sorts = command.id == CommandId::kSort;
  for (std::size_t i = static_cast<std::size_t>(-command.arity); i + 1 < words.size(); ++i) {
    const bool skips = IsWord(words[i], "count") || (sorts && IsWord(words[i], "get")) ||
                       (sorts && IsWord(words[i], "by"));
    if (IsWord(words[i], "store") || IsWord(words[i], "storedist")) keys = {1, i + 1};
    if (skips || keys.back() == i + 1) ++i;
  }
  return keys;
}

}  // namespace

std::optional<std::vector<std::size_t>> KeyPositions(const Command& command, Words words) {
  switch (command.id) {
    case CommandId::kZunion:
    case CommandId::kZinter:
    case CommandId::kZdiff:
    case CommandId::kZintercard:
    case CommandId::kSintercard:
    case CommandId::kLmpop:
    case CommandId::kZmpop:
      return Counted(1, words);
    case CommandId::kMsetex:
      return CountedPairs(words);
    case CommandId::kZunionstore:
    case CommandId::kZinterstore:
    case CommandId::kZdiffstore:
      return AndStore(1, Counted(2, words));
    case CommandId::kSort:
    case CommandId::kGeoradius:
    case CommandId::kGeoradiusbymember:
      return WithStore(command, words);
    case CommandId::kBlmpop:
    case CommandId::kBzmpop:
      return Counted(2, words);
    case CommandId::kEval:
    case CommandId::kEvalRo:
    case CommandId::kEvalsha:
    case CommandId::kEvalshaRo:
    case CommandId::kFcall:
    case CommandId::kFcallRo:
      if (words[2] == "0") return std::vector<std::size_t>();
      return Counted(2, words);
    case CommandId::kXread:
    case CommandId::kXreadgroup:
      return AfterStreams(words);
    case CommandId::kObject:
    case CommandId::kXgroup:
    case CommandId::kXinfo:
      if (words.size() >= 3) return Run(2, 1, words);
      return std::vector<std::size_t>();
    case CommandId::kMemory:
      if (words.size() > 2 && IsWord(words[1], "usage")) return Run(2, 1, words);
      return std::vector<std::size_t>();
    case CommandId::kCoterie:
      return Run(2, words.size() > 2 ? 1 : 0, words);
    default:
      break;
  }
  std::vector<std::size_t> keys;
  if (command.first == 0) return keys;
  const auto size = static_cast<int>(words.size());
  const int last = command.last < 0 ? size + command.last : command.last;
  for (int i = command.first; i <= last && i < size; i += command.step)
    keys.push_back(static_cast<std::size_t>(i));
  return keys;
}

}  // namespace coterie::redis
