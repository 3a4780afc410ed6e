#include "door/redis/waiting_commands.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "door/redis/door_state.h"
#include "door/redis/flush_all.h"
#include "door/redis/info_command.h"
#include "door/redis/new_databases.h"
#include "door/redis/rdb_export.h"
#include "keyspace/redis_database.h"
#include "model/redis/commands/cache_settings.h"
#include "model/redis/commands/notifications.h"
#include "model/redis/commands/sliced_run.h"
#include "model/redis/reply/text.h"
#include "model/redis/types/gather.h"

namespace coterie::door::redis {
namespace {

using ordered::kEventsSetting;
using runtime::Task;

constexpr double kSleepMax = 30;  // seconds

std::vector<std::string_view> ViewsOf(const OwnedWords& words) {
  return {words.begin(), words.end()};
}

/// The settings that `keyspace` stores itself; null: that any keyspace may.
std::vector<std::string_view> SettingsOf(const placement::Keyspace* keyspace) {
  std::vector<std::string_view> names = {kEventsSetting};
  if (keyspace == nullptr || keyspace::HoldsRedis(keyspace->promise)) {
    names.insert(names.end(), ordered::kCacheSettingNames.begin(),
                 ordered::kCacheSettingNames.end());
  }
  return names;
}

bool IsAmong(const std::vector<std::string_view>& names, std::string_view word) {
  return std::ranges::any_of(names, [word](std::string_view name) { return IsWord(word, name); });
}

/// A CONFIG GET or SET of those of `names` that `words` match or set.
OwnedWords SelectSettings(const std::vector<std::string_view>& names, Words words) {
  OwnedWords selected = {"CONFIG", std::string(words[1])};
  if (IsWord(words[1], "get")) {
    for (const std::string_view name : names) {
      const auto matches = [name](auto pattern) { return GlobMatch(ToLower(pattern), name); };
      if (std::ranges::any_of(words.subspan(2), matches)) selected.emplace_back(name);
    }
  } else if (IsWord(words[1], "set")) {
    for (std::size_t i = 2; i + 1 < words.size(); i += 2) {
      if (!IsAmong(names, words[i])) continue;
      selected.emplace_back(words[i]);
      selected.emplace_back(words[i + 1]);
    }
  }
  return selected;
}

/// Whether a CONFIG GET or SET names that setting and no other.
bool IsOfScriptCpu(Words words) {
  const bool alone = (words.size() == 3 && IsWord(words[1], "get")) ||
                     (words.size() == 4 && IsWord(words[1], "set"));
  return alone && IsWord(words[2], ordered::kScriptCpuSetting);
}

}  // namespace

bool WaitingCommands::IsOne(const Command& command, Words words) {
  if (command.id == CommandId::kDebug) return words.size() == 3 && IsWord(words[1], "sleep");
  if (command.id != CommandId::kConfig || words.size() < 3) return false;
  if (IsOfScriptCpu(words)) return true;
  return SelectSettings(SettingsOf(nullptr), words).size() > 2;
}

Task<std::string> WaitingCommands::Run(Context context, OwnedWords words) {
  if (context.command->id == CommandId::kCoterie)
    co_return co_await ListConflicts(&door_, std::move(context));
  const CommandId id = context.command->id;
  std::string reply;
  if (id == CommandId::kSelect || id == CommandId::kMove || id == CommandId::kCopy) {
    reply = co_await RunOnNewDatabase(&door_, std::move(context), std::move(words));
  } else if (CountsCopies(*context.command)) {
    reply = co_await CountCopies(std::move(context), std::move(words));
  } else if (id == CommandId::kFlushall) {
    reply = co_await FlushDatabases(&door_, std::move(context), std::move(words));
  } else if (id == CommandId::kSync) {
    reply = co_await SendRdbFile(&door_, std::move(context));
  } else if (id == CommandId::kInfo) {
    reply = co_await RunInfoAfterCounting(&door_, std::move(context), std::move(words));
  } else if (id == CommandId::kDebug) {
    reply = co_await Sleep(std::move(words[2]));
  } else if (IsOfScriptCpu(ViewsOf(words))) {
    reply = co_await door_.ordered.Run(std::move(context), std::move(words));
  } else if (IsWord(words[1], "get")) {
    reply = co_await GetConfig(std::move(context), std::move(words));
  } else {
    reply = co_await SetConfig(std::move(context), std::move(words));
  }
  co_return reply;
}

Task<std::string> WaitingCommands::Sleep(std::string seconds) {
  const double time = std::clamp(ParseDouble(seconds).value_or(0), 0.0, kSleepMax);
  co_await runtime::Sleep(door_.world.executor(), std::chrono::duration_cast<Duration>(
                                                      std::chrono::duration<double>(time)));
  std::string out;
  Reply(out).Ok();
  co_return out;
}

// A node that reaches no majority still tells its own settings.
Task<std::string> WaitingCommands::GetConfig(Context context, OwnedWords words) {
  const int protocol = std::exchange(context.protocol, 2);
  const std::vector<std::string_view> names = SettingsOf(context.keyspace);
  const OwnedWords question = SelectSettings(names, ViewsOf(words));
  std::string answer;
  if (question.size() > 2) answer = co_await door_.ordered.Run(std::move(context), question);
  const auto is_stored = [&names](const std::string& word) { return IsAmong(names, word); };
  if (answer.starts_with('-') && std::all_of(words.begin() + 2, words.end(), is_stored)) {
    co_return answer;
  }
  auto of_node = door_.config;
  for (std::size_t i = 2; i < question.size(); ++i) door_.config.erase(question[i]);
  if (const auto pairs = answer.empty() ? std::nullopt : ElementsOf(answer)) {
    for (std::size_t i = 0; i + 1 < pairs->size(); i += 2) {
      door_.config[std::string(BytesOf((*pairs)[i]))] = BytesOf((*pairs)[i + 1]);
    }
  }
  std::string out;
  Reply reply(out, protocol);
  RunConfig(door_, ViewsOf(words), reply);
  door_.config = std::move(of_node);
  co_return out;
}

// All of them or none.
Task<std::string> WaitingCommands::SetConfig(Context context, OwnedWords words) {
  const std::vector<std::string_view> names = SettingsOf(context.keyspace);
  OwnedWords of_keyspace = SelectSettings(names, ViewsOf(words));
  std::vector<std::string_view> of_node = {words[0], words[1]};
  for (std::size_t i = 2; i < words.size(); i += 2) {
    const bool paired = i + 1 < words.size();
    if (paired && IsAmong(names, words[i])) continue;
    of_node.emplace_back(words[i]);
    if (paired) of_node.emplace_back(words[i + 1]);
  }
  std::string out;
  Reply reply(out, context.protocol);
  if (!MayConfigure(door_, of_node, reply)) co_return out;
  if (of_keyspace.size() > 2) {
    out = co_await door_.ordered.Run(std::move(context), std::move(of_keyspace));
    if (of_node.size() == 2 || out.starts_with('-')) co_return out;
    out.clear();
  }
  RunConfig(door_, of_node, reply);
  co_return out;
}

}  // namespace coterie::door::redis
