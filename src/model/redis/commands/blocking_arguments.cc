#include "model/redis/commands/blocking_arguments.h"

#include "model/redis/commands/view.h"
#include "model/redis/reply/text.h"
#include "model/redis/words/command_keys.h"

namespace coterie::redis::ordered {
namespace {

/// Where STREAMS is.
std::size_t StreamsAt(const OwnedWords& words) {
  const std::vector<std::string_view> views(words.begin(), words.end());
  const auto keys = KeyPositions(RowOf(CommandId::kXread), views);
  return keys && !keys->empty() ? keys->front() - 1 : words.size();
}

/// The place of an option of a command that reads streams, which has a number behind it; 0: it has
/// none.
std::size_t FindOption(const OwnedWords& words, std::string_view name) {
  const std::size_t end = StreamsAt(words);
  for (std::size_t i = 1; i + 1 < end; ++i) {
    if (IsWord(words[i], name)) return i;
    if (IsWord(words[i], "group")) ++i;
    if (!IsWord(words[i], "noack")) ++i;
  }
  return 0;
}

}  // namespace

bool MayWait(const Command& command) {
  const bool pops = (command.flags & kBlocking) != 0 && PopHandler(command.id) != nullptr;
  return pops || ReadsStreams(command);
}

bool ReadsStreams(const Command& command) { return StreamReadHandler(command.id) != nullptr; }

bool AsksToWait(const Command& command, const OwnedWords& words) {
  return MayWait(command) && (!ReadsStreams(command) || FindOption(words, "block") != 0);
}

std::int64_t BlockOf(const OwnedWords& words) {
  const std::size_t at = FindOption(words, "block");
  return at == 0 ? 0 : ParseInteger(words[at + 1]).value_or(0);
}

std::optional<std::int64_t> ClaimOf(const OwnedWords& words) {
  const std::size_t at = FindOption(words, "claim");
  return at == 0 ? std::nullopt : ParseInteger(words[at + 1]);
}

OwnedWords ReadOf(const OwnedWords& words, std::string_view key) {
  const std::size_t streams = StreamsAt(words), block = FindOption(words, "block");
  OwnedWords one;
  for (std::size_t i = 0; i < streams; ++i) {
    if (block == 0 || (i != block && i != block + 1)) one.push_back(words[i]);
  }
  // So many Redis gives to who has waited and did not say how many.
  if (FindOption(words, "count") == 0) one.insert(one.end(), {"COUNT", "1000"});
  const std::size_t keys = (words.size() - streams - 1) / 2;
  one.insert(one.end(), {"STREAMS", std::string(key)});
  for (std::size_t i = streams + 1; i <= streams + keys; ++i) {
    if (words[i] != key) continue;
    one.push_back(words[i + keys]);
    break;
  }
  return one;
}

std::vector<std::size_t> SourcesOf(const Command& command, Words words) {
  auto places = KeyPositions(command, words).value_or(std::vector<std::size_t>());
  const bool moves = command.id == CommandId::kBlmove || command.id == CommandId::kBrpoplpush;
  if (moves && places.size() > 1) places.resize(1);
  return places;
}

}  // namespace coterie::redis::ordered
