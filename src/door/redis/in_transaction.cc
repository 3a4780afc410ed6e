// Commands that another front end runs: in one of its transactions, or alone.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/json_quote.h"
#include "door/redis/door_state.h"
#include "door/redis/permissions.h"
#include "door/redis/redis_door.h"
#include "model/redis/types/gather.h"
#include "model/redis/words/command_keys.h"
#include "node/route/client_session.h"
#include "service/redis/waiting.h"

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

Result<const Command*> Admit(const node::KeyCommands::Asked& asked, bool alone) {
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
  const bool is_own_script = command->name == "eval" && asked.rights == nullptr;
  if (!served && !(alone && (command->name == "scan" || is_own_script))) {
    return Fail(ErrorCode::kUnimplemented,
                fmt::format("'{}' is no command on keys that can be a part of a transaction",
                            command->name));
  }
  if (asked.rights == nullptr) return command;
  const Denial denial = Judge(*asked.rights, AclRules(""), asked.keyspace, *command, words);
  if (denial.reason == Denial::Reason::kNone) return command;
  return Fail(ErrorCode::kPermissionDenied, denial.ErrorText());
}

/// The inverse of Reply::Error. `text` is an error reply without its first byte.
Error ErrorOfReply(std::string_view text) {
  constexpr std::size_t kCodeBytes = std::string_view("COT-0000").size();
  const std::string_view described = text.substr(text.find(' ') + 1);
  const ErrorInfo* const info = FindError(described.substr(0, kCodeBytes));
  if (info == nullptr)
    return {ErrorCode::kInvalidArgument, Outcome::kNotApplied, std::string(text)};
  const std::size_t unknown = described.rfind(" (outcome unknown)");
  const std::size_t end = unknown != text.npos ? unknown : described.rfind(" (not applied)");
  std::string_view message = described.substr(0, end).substr(kCodeBytes);
  // Describe puts the code's title in front again.
  const std::string_view title = info->cause.substr(0, info->cause.size() - 1);
  if (message.substr(std::min<std::size_t>(1, message.size())).starts_with(title)) {
    message.remove_prefix(1 + title.size());
  }
  message.remove_prefix(std::min(message.find_first_not_of(".: "), message.size()));
  return {info->code, unknown != text.npos ? Outcome::kUnknown : Outcome::kNotApplied,
          std::string(message)};
}

/// Runs a command as a new connection to the keyspace would, and returns the encoded reply.
runtime::Task<Result<std::string>> RunAlone(DoorState* door, Context context, OwnedWords owned) {
  const std::vector<std::string_view> words(owned.begin(), owned.end());
  const std::uint8_t kind = KindOf(context.keyspace->promise);
  Executor* const executor = door->ExecutorOf(*context.command, kind, words);
  if (executor == nullptr) {
    co_return Fail(ErrorCode::kUnimplemented, RefusalOf(*context.command, kind, ""));
  }
  node::ClientSession session;
  context.session = &session;
  context.deadline = door->world.Now() + door->options.RequestTimeout();
  std::string reply;
  node::WriteTicket ticket;
  const Step step = executor->Begin(context, words, reply, ticket);
  if (step == Step::kSuspend) {
    reply = co_await executor->Run(context, std::move(owned));
  } else if (step == Step::kAcked && ticket.number != 0) {
    COT_CO_TRY(co_await door->directory.cells()->Acknowledged(ticket, context.deadline));
  }
  if (reply.starts_with('-')) co_return std::unexpected(ErrorOfReply(*ScalarOf(reply)));
  co_return reply;
}

}  // namespace

runtime::Task<Result<std::optional<std::string>>> DoorState::RunIn(
    node::RangeTransaction* transaction, node::KeyCommands::Asked asked) {
  Context context{.map = directory.map(), .operation = {}, .fresh_ms = {}};
  COT_CO_ASSIGN(context.command, Admit(asked, transaction == nullptr));
  context.keyspace = context.map->Find(asked.keyspace);
  if (context.keyspace == nullptr) co_return Fail(ErrorCode::kNoKeyspace, asked.keyspace);
  auto run = transaction == nullptr ? RunAlone(this, context, std::move(asked.words))
                                    : ordered.RunIn(transaction, context, std::move(asked.words));
  COT_CO_ASSIGN(const std::string reply, co_await std::move(run));
  if (reply.starts_with('-')) co_return Fail(ErrorCode::kInvalidArgument, *ScalarOf(reply));
  const bool list = reply.starts_with('*') && !reply.starts_with("*-");
  co_return list ? std::optional(JsonOfReply(reply)) : ScalarOf(reply);
}

}  // namespace coterie::door::redis
