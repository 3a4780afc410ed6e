#include "door/redis/convergent/call.h"

#include <fmt/format.h>

#include "door/redis/convergent/cell_view.h"
#include "model/redis/reply/reply_limits.h"
#include "model/redis/reply/text.h"
#include "model/redis/types/gather.h"

namespace coterie::door::redis {
namespace {

void OnKeys(CellCall& call) {
  CellView view(call);
  const Command& command = *call.context.command;
  const std::size_t begin = call.reply.out().size();
  KeyHandlerOf(command.id)({view, command, call.words, call.reply});
  if (!view.over_budget()) return;
  call.reply.out().resize(begin);
  call.reply.Error(WorkingSetTooLarge());
}

runtime::Task<std::string> ChargedPart(runtime::Task<std::string> part, std::size_t* total_bytes) {
  std::string reply = co_await std::move(part);
  *total_bytes += reply.size();
  if (*total_bytes <= kReplyBytesMax) co_return reply;
  std::string error;
  Reply(error).Error(ReplyTooLarge());
  co_return error;
}

}  // namespace

runtime::Task<std::vector<std::string>> AllParts(runtime::Executor& executor,
                                                 std::vector<runtime::Task<std::string>> parts) {
  std::size_t total_bytes = 0;
  std::vector<runtime::Task<std::string>> charged;
  charged.reserve(parts.size());
  for (auto& part : parts) charged.push_back(ChargedPart(std::move(part), &total_bytes));
  std::vector<std::string> replies = co_await All(executor, std::move(charged));
  co_return replies;
}

CellHandler HandlerOf(CommandId id) {
  switch (id) {
    case CommandId::kCoterie:
      return cell_siblings::Coterie;
    case CommandId::kObject:
      return cell_keys::Object;
    case CommandId::kHscan:
    case CommandId::kSscan:
      return cell_keys::ScanElements;
    case CommandId::kZscan:
      return cell_keys::ZScan;
    case CommandId::kPfadd:
      return cell_hll::PfAdd;
    case CommandId::kPfcount:
      return cell_hll::PfCount;
    case CommandId::kPfmerge:
      return cell_hll::PfMerge;
    case CommandId::kXadd:
      return cell_streams::XAdd;
    case CommandId::kXrange:
    case CommandId::kXrevrange:
      return cell_streams::XRange;
    case CommandId::kXread:
      return cell_streams::XRead;
    case CommandId::kXdel:
      return cell_streams::XDel;
    default:
      return (RowOf(id).kinds & kCells) != 0 && KeyHandlerOf(id) != nullptr ? OnKeys : nullptr;
  }
}

std::optional<std::int64_t> CellCall::Integer(std::size_t i) {
  const auto value = ParseInteger(words[i]);
  if (!value) reply.Error("ERR value is not an integer or out of range");
  return value;
}

void CellCall::RefuseOption(std::string_view option, std::string_view reason) {
  const std::string_view kind = KindText(KindOf(context.keyspace->promise));
  const std::uint8_t kinds = context.command->kinds;
  // Only what serves the command at all can help.
  const std::string hint =
      (kinds & kKv) == 0 ? ""
      : (kinds & kRegisters) == 0
          ? fmt::format("; use a {} keyspace", KindText(kKv))
          : fmt::format("; use a {} or {} keyspace", KindText(kKv), KindText(kRegisters));
  reply.Error(fmt::format("NOT{} {} with {} {}{}", ToUpper(kind), ToUpper(words[0]),
                          ToUpper(option), reason, hint));
}

std::optional<ScanOptions> ParseScan(Words words, std::size_t cursor_at, bool with_type,
                                     Reply& reply) {
  ScanOptions options;
  const auto cursor = ParseInteger(words[cursor_at]);
  if (!cursor || *cursor < 0) {
    reply.Error("ERR invalid cursor");
    return std::nullopt;
  }
  options.cursor = static_cast<std::uint64_t>(*cursor);
  for (std::size_t i = cursor_at + 1; i < words.size(); i += 2) {
    const bool more = i + 1 < words.size();
    if (more && IsWord(words[i], "count")) {
      const auto count = ParseInteger(words[i + 1]);
      if (!count) {
        reply.Error("ERR value is not an integer or out of range");
        return std::nullopt;
      }
      if (*count < 1) {
        reply.Error("ERR syntax error");
        return std::nullopt;
      }
      options.count = static_cast<std::size_t>(*count);
    } else if (more && IsWord(words[i], "match")) {
      options.pattern = words[i + 1] == "*" ? std::string_view() : words[i + 1];
    } else if (more && with_type && IsWord(words[i], "type")) {
      options.type = ToLower(words[i + 1]);
    } else if (IsWord(words[i], "novalues")) {
      if (!IsWord(words[0], "hscan")) {
        reply.Error("ERR NOVALUES option can only be used in HSCAN");
        return std::nullopt;
      }
      options.values = false;
      --i;  // it has no argument
    } else {
      reply.Error("ERR syntax error");
      return std::nullopt;
    }
  }
  return options;
}

}  // namespace coterie::door::redis
