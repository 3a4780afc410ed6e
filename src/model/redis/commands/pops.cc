// Commands that take from the first of several keys that has something, and those that may wait for
// one: BLPOP and its like. Here they do not wait: what they answer is what they would in a MULTI.
#include "model/redis/commands/pops.h"

#include <cmath>
#include <optional>
#include <string>
#include <vector>

#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

using End = List::End;

/// Where a command takes from, and how much.
struct PopRequest {
  std::size_t first = 1, keys = 0;  ///< among the words
  bool front = true;                ///< the head, or the lowest scores
  std::optional<std::int64_t> count;
};

/// "numkeys key [key ...] LEFT|RIGHT|MIN|MAX [COUNT n]" from words[at] on; nullopt with the error
/// written.
std::optional<PopRequest> ParseRequest(const Call& call, std::size_t at, std::string_view front,
                                       std::string_view back) {
  const auto keys = ParseInteger(call[at]);
  if (!keys || *keys <= 0) {
    return call.reply.Error("ERR numkeys should be greater than 0"), std::nullopt;
  }
  const std::size_t rest = call.size() - at - 1;
  if (static_cast<std::uint64_t>(*keys) >= rest) return call.SyntaxError(), std::nullopt;
  PopRequest request{.first = at + 1, .keys = static_cast<std::size_t>(*keys), .count = 1};
  const std::size_t where = request.first + request.keys;
  request.front = IsWord(call[where], front);
  if (!request.front && !IsWord(call[where], back)) return call.SyntaxError(), std::nullopt;
  if (call.size() == where + 1) return request;
  if (call.size() != where + 3 || !IsWord(call[where + 1], "count")) {
    return call.SyntaxError(), std::nullopt;
  }
  request.count = ParseInteger(call[where + 2]);
  if (request.count && *request.count > 0) return request;
  return call.reply.Error("ERR count should be greater than 0"), std::nullopt;
}

/// False: there was nothing to take, which only foreign bytes can bring about.
bool ReplyFromList(const Call& call, std::string_view key, const PopRequest& request) {
  const End end = request.front ? End::kHead : End::kTail;
  const std::int64_t count = request.count.value_or(1);
  List list(call.objects(), key);
  const auto taken = list.At(end, count);
  list.Drop(end, count);
  if (taken.empty()) return false;
  call.reply.Array(2);
  call.reply.Bulk(key);
  if (request.count) call.reply.Array(taken.size());
  for (const auto& element : taken) call.reply.Bulk(element.value);
  return true;
}

bool ReplyFromSortedSet(const Call& call, std::string_view key, const PopRequest& request) {
  const auto taken = TakeScored(call.objects(), key, request.front, request.count.value_or(1));
  if (taken.empty()) return false;
  call.reply.Array(request.count ? 2 : 3);
  call.reply.Bulk(key);
  if (request.count) call.reply.Array(taken.size());
  for (const Scored& scored : taken) {
    if (request.count) call.reply.Array(2);
    call.reply.Bulk(scored.member);
    call.reply.Double(scored.score);
  }
  return true;
}

void TakeFirst(const Call& call, ObjectType type, const PopRequest& request) {
  for (std::size_t i = request.first; i < request.first + request.keys; ++i) {
    const auto& object = call.view.Find(call[i]);
    if (object.type == ObjectType::kNone) continue;
    if (!call.Accepts(object, type)) return;
    const bool list = type == ObjectType::kList;
    const bool taken =
        list ? ReplyFromList(call, call[i], request) : ReplyFromSortedSet(call, call[i], request);
    if (taken) return;
  }
  call.reply.NullArray();
}

/// LMPOP, ZMPOP, and with a time before the rest BLMPOP and BZMPOP.
void PopSeveral(const Call& call) {
  const CommandId id = call.command.id;
  const bool waits = id == CommandId::kBlmpop || id == CommandId::kBzmpop;
  const bool list = id == CommandId::kLmpop || id == CommandId::kBlmpop;
  const auto request =
      ParseRequest(call, waits ? 2 : 1, list ? "left" : "min", list ? "right" : "max");
  if (!request || (waits && !ParseTimeout(call))) return;
  TakeFirst(call, list ? ObjectType::kList : ObjectType::kSortedSet, *request);
}

/// BLPOP, BRPOP, BZPOPMIN, BZPOPMAX: "key [key ...] timeout".
void PopOne(const Call& call) {
  const CommandId id = call.command.id;
  if (!ParseTimeout(call)) return;
  const bool list = id == CommandId::kBlpop || id == CommandId::kBrpop;
  const PopRequest request{.first = 1,
                           .keys = call.size() - 2,
                           .front = id == CommandId::kBlpop || id == CommandId::kBzpopmin,
                           .count = std::nullopt};
  TakeFirst(call, list ? ObjectType::kList : ObjectType::kSortedSet, request);
}

/// LMOVE and BLMOVE.
void Move(const Call& call) {
  const auto from = ParseEnd(call[3]);
  const auto to = ParseEnd(call[4]);
  if (!from || !to) return call.SyntaxError();
  if (call.command.id == CommandId::kBlmove && !ParseTimeout(call)) return;
  MoveElement(call, *from, *to);
}

/// RPOPLPUSH and BRPOPLPUSH.
void TailToHead(const Call& call) {
  if (call.command.id == CommandId::kBrpoplpush && !ParseTimeout(call)) return;
  MoveElement(call, End::kTail, End::kHead);
}

}  // namespace

std::optional<std::int64_t> ParseTimeout(const Call& call) {
  constexpr long double kMsMax = 9223372036854775807.0L;
  const CommandId id = call.command.id;
  const bool in_front = id == CommandId::kBlmpop || id == CommandId::kBzmpop;
  const auto seconds = ParseLongDouble(call[in_front ? 1 : call.size() - 1]);
  if (!seconds) {
    return call.reply.Error("ERR timeout is not a float or out of range"), std::nullopt;
  }
  const long double ms = std::ceil(*seconds * 1000);
  if (ms < 0) return call.reply.Error("ERR timeout is negative"), std::nullopt;
  if (ms > kMsMax) return call.reply.Error("ERR timeout is out of range"), std::nullopt;
  return static_cast<std::int64_t>(ms);
}

Handler PopHandler(CommandId id) {
  switch (id) {
    case CommandId::kLmpop:
    case CommandId::kBlmpop:
    case CommandId::kZmpop:
    case CommandId::kBzmpop:
      return PopSeveral;
    case CommandId::kBlpop:
    case CommandId::kBrpop:
    case CommandId::kBzpopmin:
    case CommandId::kBzpopmax:
      return PopOne;
    case CommandId::kLmove:
    case CommandId::kBlmove:
      return Move;
    case CommandId::kRpoplpush:
    case CommandId::kBrpoplpush:
      return TailToHead;
    default:
      return nullptr;
  }
}

}  // namespace coterie::redis::ordered
