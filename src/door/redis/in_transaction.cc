// Commands that are a part of another door's transaction.
#include <fmt/format.h>

#include <utility>

#include "base/json_quote.h"
#include "door/redis/door_state.h"
#include "door/redis/ordered/waiting.h"
#include "door/redis/permissions.h"
#include "door/redis/redis_door.h"
#include "door/redis/types/gather.h"
#include "door/redis/words/command_keys.h"

namespace coterie::door::redis {

namespace {

/// Of an encoded reply in RESP2 that is no array.
std::optional<std::string> ScalarOf(std::string_view reply) {
  if (reply.starts_with("$-") || reply.starts_with("*-")) return std::nullopt;
  return std::string(reply.starts_with('$') ? BytesOf(reply) : reply.substr(1, reply.size() - 3));
}

std::string JsonOfReply(std::string_view reply) {
  if (const auto elements = ElementsOf(reply)) {
    std::string out;
    for (const std::string_view one : *elements) out += (out.empty() ? "" : ",") + JsonOfReply(one);
    return '[' + out + ']';
  }
  const auto scalar = ScalarOf(reply);
  return !scalar ? "null" : reply.starts_with(':') ? *scalar : Quote(*scalar);
}

Result<const Command*> Admit(const node::KeyCommands::Asked& asked) {
  const std::vector<std::string_view> words(asked.words.begin(), asked.words.end());
  const Command* const command = FindCommand(words.front());
  if (command == nullptr || !command->AcceptsWords(words.size())) {
    const char* const why =
        command == nullptr ? "unknown command" : "wrong number of arguments for";
    return Fail(ErrorCode::kInvalidArgument, fmt::format("ERR {} '{:.64}'", why, words.front()));
  }
  const auto keys = KeyPositions(*command, words);
  const bool served = (command->kinds & kKv) != 0 && (command->flags & (kRead | kWrite)) != 0 &&
                      command->group != "scripting" && keys && !keys->empty() &&
                      !ordered::AsksToWait(*command, asked.words);
  if (!served) {
    return Fail(ErrorCode::kUnimplemented,
                fmt::format("'{}' is no command on keys that can be a part of a transaction",
                            command->name));
  }
  if (asked.rights == nullptr) return command;
  const Denial denial = Judge(*asked.rights, AclRules(""), asked.keyspace, *command, words);
  if (denial.reason == Denial::Reason::kNone) return command;
  return Fail(ErrorCode::kPermissionDenied, denial.ErrorText());
}

}  // namespace

runtime::Task<Result<std::optional<std::string>>> RedisDoor::RunIn(
    node::RangeTransaction* transaction, node::KeyCommands::Asked asked) {
  Context context{.map = state_->directory.map(), .operation = {}, .fresh_ms = {}};
  COT_CO_ASSIGN(context.command, Admit(asked));
  context.keyspace = context.map->Find(asked.keyspace);
  if (context.keyspace == nullptr) co_return Fail(ErrorCode::kNoKeyspace, asked.keyspace);
  COT_CO_ASSIGN(const std::string reply,
                co_await state_->ordered.RunIn(transaction, context, std::move(asked.words)));
  if (reply.starts_with('-')) co_return Fail(ErrorCode::kInvalidArgument, *ScalarOf(reply));
  const bool list = reply.starts_with('*') && !reply.starts_with("*-");
  co_return list ? std::optional(JsonOfReply(reply)) : ScalarOf(reply);
}

}  // namespace coterie::door::redis
