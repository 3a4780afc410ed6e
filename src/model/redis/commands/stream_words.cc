#include "model/redis/commands/stream_words.h"

#include <fmt/format.h>

#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

constexpr std::uint64_t kMax = std::numeric_limits<std::uint64_t>::max();

std::optional<StreamId> ParseBound(const Call& call, std::string_view text, bool start) {
  const std::uint64_t missing = start ? 0 : kMax;
  const bool excluded = text.size() > 1 && text.front() == '(';
  if (!excluded && text == "-") return StreamId{};
  if (!excluded && text == "+") return kLastStreamId;
  const auto id = ParseStreamId(excluded ? text.substr(1) : text, missing);
  if (!id) {
    call.reply.Error("ERR Invalid stream ID specified as stream command argument");
    return std::nullopt;
  }
  if (!excluded) return id;
  const auto moved = start ? Next(*id) : Previous(*id);
  if (!moved) {
    call.reply.Error(fmt::format("ERR invalid {} ID for the interval", start ? "start" : "end"));
  }
  return moved;
}

}  // namespace

std::optional<StreamId> ParseId(const Call& call, std::string_view text) {
  const auto id = ParseStreamId(text, 0);
  if (!id) call.reply.Error("ERR Invalid stream ID specified as stream command argument");
  return id;
}

std::optional<std::vector<StreamId>> ParseIds(const Call& call, Words words) {
  std::vector<StreamId> ids;
  for (const std::string_view word : words) {
    const auto id = ParseId(call, word);
    if (!id) return std::nullopt;
    ids.push_back(*id);
  }
  return ids;
}

std::optional<StreamId> ParseStart(const Call& call, std::string_view text) {
  return ParseBound(call, text, true);
}

std::optional<IdRange> ParseIdRange(const Call& call, std::string_view start,
                                    std::string_view end) {
  const auto first = ParseBound(call, start, true);
  if (!first) return std::nullopt;
  const auto last = ParseBound(call, end, false);
  if (!last) return std::nullopt;
  return IdRange{*first, *last};
}

void WrongSubcommand(const Call& call) {
  call.reply.Error(
      fmt::format("ERR unknown subcommand or wrong number of arguments for '{:.128}'. Try {} HELP.",
                  call[1], ToUpper(call.command.name)));
}

}  // namespace coterie::redis::ordered
