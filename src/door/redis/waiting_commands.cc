#include "door/redis/waiting_commands.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "door/redis/door_state.h"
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

/// Where the setting is among the words of CONFIG SET; 0: it is not.
std::size_t PlaceInSet(Words words) {
  for (std::size_t i = 2; i + 1 < words.size(); i += 2)
    if (IsWord(words[i], kEventsSetting)) return i;
  return 0;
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
  if (IsWord(words[1], "set")) return PlaceInSet(words) != 0;
  return IsWord(words[1], "get") && std::ranges::any_of(words.subspan(2), [](auto pattern) {
           return GlobMatch(ToLower(pattern), kEventsSetting);
         });
}

Task<std::string> WaitingCommands::Run(Context context, OwnedWords words) {
  if (context.command->id == CommandId::kCoterie)
    co_return co_await ListConflicts(&door_, std::move(context));
  std::string reply;
  if (CountsCopies(*context.command)) {
    reply = co_await CountCopies(std::move(context), std::move(words));
  } else if (context.command->id == CommandId::kInfo) {
    co_await AwaitKeyCounts(&door_);
    Reply out(reply, context.protocol);
    RunInfo(door_, ViewsOf(words), out);
  } else if (context.command->id == CommandId::kDebug) {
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
  const int protocol = context.protocol;
  context.protocol = 2;
  OwnedWords question = {"CONFIG", "GET", std::string(kEventsSetting)};
  const std::string answer = co_await door_.ordered.Run(std::move(context), std::move(question));
  const auto elements = ElementsOf(answer);
  const bool known = elements && elements->size() == 2;
  const bool alone = words.size() == 3 && IsWord(words[2], kEventsSetting);
  if (!known && alone) co_return answer;
  const std::string name(kEventsSetting);
  if (known) {
    door_.config[name] = BytesOf((*elements)[1]);
  } else {
    door_.config.erase(name);
  }
  std::string out;
  Reply reply(out, protocol);
  RunConfig(door_, ViewsOf(words), reply);
  door_.config[name];
  co_return out;
}

// All of them or none.
Task<std::string> WaitingCommands::SetConfig(Context context, OwnedWords words) {
  const std::size_t place = PlaceInSet(ViewsOf(words));
  const auto at = words.begin() + static_cast<std::ptrdiff_t>(place);
  OwnedWords own = {words[0], words[1], at[0], at[1]};
  words.erase(at, at + 2);
  std::string out;
  Reply reply(out, context.protocol);
  if (words.size() > 2 && !MayConfigure(door_, ViewsOf(words), reply)) co_return out;
  out = co_await door_.ordered.Run(std::move(context), std::move(own));
  if (words.size() == 2 || out.starts_with('-')) co_return out;
  out.clear();
  RunConfig(door_, ViewsOf(words), reply);
  co_return out;
}

}  // namespace coterie::door::redis
