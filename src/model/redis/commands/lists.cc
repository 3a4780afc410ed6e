#include <algorithm>
#include <limits>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "model/redis/commands/list.h"
#include "model/redis/commands/pops.h"
#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

using End = List::End;

bool IsList(const Call& call, std::string_view key) {
  return call.Accepts(call.view.Find(key), ObjectType::kList);
}

std::uint64_t MagnitudeOf(std::int64_t n) {
  return n < 0 ? std::uint64_t{} - static_cast<std::uint64_t>(n) : static_cast<std::uint64_t>(n);
}

/// A negative index counts from the tail.
std::int64_t IndexIn(std::int64_t size, std::int64_t index) {
  return index < 0 ? index + size : index;
}

/// False with the error written.
bool HasRoom(const Call& call, const List& list, End end, std::size_t n) {
  if (list.HasRoom(end, n)) return true;
  call.reply.Error(Error{ErrorCode::kTooLarge, Outcome::kNotApplied,
                         "the list has no positions left at that end: COPY it"});
  return false;
}

void Push(const Call& call) {
  const CommandId id = call.command.id;
  if (!IsList(call, call[1])) return;
  List list(call.objects(), call[1]);
  const bool only_if_there = id == CommandId::kLpushx || id == CommandId::kRpushx;
  const End end = id == CommandId::kLpush || id == CommandId::kLpushx ? End::kHead : End::kTail;
  if (only_if_there && list.size() == 0) return call.reply.Integer(0);
  if (!HasRoom(call, list, end, call.size())) return;
  for (std::size_t i = 2; i < call.size(); ++i) list.Push(end, call[i]);
  call.reply.Integer(list.size());
}

void Pop(const Call& call) {
  if (call.size() > 3) return call.WrongArity();
  const bool one = call.size() == 2;
  const auto count = one ? 1 : ParseInteger(call[2]);
  if (!count || *count < 0) {
    return call.reply.Error("ERR value is out of range, must be positive");
  }
  if (!IsList(call, call[1])) return;
  List list(call.objects(), call[1]);
  if (list.size() == 0) return one ? call.reply.Null() : call.reply.NullArray();
  const End end = call.command.id == CommandId::kLpop ? End::kHead : End::kTail;
  const auto popped = list.At(end, *count);
  list.Drop(end, *count);
  if (!one) call.reply.Array(popped.size());
  if (one && popped.empty()) return call.reply.Null();
  for (const auto& element : popped) call.reply.Bulk(element.value);
}

void LLen(const Call& call) {
  if (IsList(call, call[1])) call.reply.Integer(call.view.Find(call[1]).count);
}

struct Span {
  std::int64_t first = 0, size = 0;
};
/// Those that "start stop" in words[2] names; nullopt with the error written.
std::optional<Span> ParseSpan(const Call& call) {
  const auto start = ParseInteger(call[2]);
  const auto stop = ParseInteger(call[3]);
  if (!start || !stop) return call.NotInteger(), std::nullopt;
  if (!IsList(call, call[1])) return std::nullopt;
  const std::int64_t size = call.view.Find(call[1]).count;
  const std::int64_t first = std::max<std::int64_t>(IndexIn(size, *start), 0);
  const std::int64_t last = std::min(IndexIn(size, *stop), size - 1);
  if (first > last) return Span{};
  return Span{first, last - first + 1};
}

void LRange(const Call& call) {
  const auto span = ParseSpan(call);
  if (!span) return;
  const auto found = List(call.objects(), call[1]).From(span->first, span->size);
  call.reply.Array(found.size());
  for (const auto& element : found) call.reply.Bulk(element.value);
}

void LTrim(const Call& call) {
  const auto span = ParseSpan(call);
  if (!span) return;
  call.reply.Ok();
  List list(call.objects(), call[1]);
  const std::int64_t size = list.size();
  if (size == 0) return;
  if (span->size == size) return list.Touch();
  list.Drop(End::kTail, size - span->first - span->size);
  list.Drop(End::kHead, span->first);
}

void LIndex(const Call& call) {
  if (call.view.Find(call[1]).type == ObjectType::kNone) return call.reply.Null();
  if (!IsList(call, call[1])) return;
  const auto index = ParseInteger(call[2]);
  if (!index) return call.NotInteger();
  const List list(call.objects(), call[1]);
  const auto found = list.From(IndexIn(list.size(), *index), 1);
  found.empty() ? call.reply.Null() : call.reply.Bulk(found.front().value);
}

void LSet(const Call& call) {
  if (call.view.Find(call[1]).type == ObjectType::kNone) {
    return call.reply.Error("ERR no such key");
  }
  if (!IsList(call, call[1])) return;
  const auto index = ParseInteger(call[2]);
  if (!index) return call.NotInteger();
  List list(call.objects(), call[1]);
  const auto position = list.PositionAt(IndexIn(list.size(), *index));
  if (!position) return call.reply.Error("ERR index out of range");
  list.Set(*position, call[3]);
  call.reply.Ok();
}

void LInsert(const Call& call) {
  const bool behind = IsWord(call[2], "after");
  if (!behind && !IsWord(call[2], "before")) return call.SyntaxError();
  if (!IsList(call, call[1])) return;
  List list(call.objects(), call[1]);
  if (list.size() == 0) return call.reply.Integer(0);
  if (!HasRoom(call, list, behind ? End::kTail : End::kHead, 1)) return;
  const auto pivot = list.Matches(End::kHead, call[3], 1);
  if (pivot.empty()) return call.reply.Integer(-1);
  list.Insert(pivot.front().position, behind, call[4]);
  call.reply.Integer(list.size());
}

void LRem(const Call& call) {
  const auto count = ParseInteger(call[2]);
  if (!count) return call.NotInteger();
  if (!IsList(call, call[1])) return;
  List list(call.objects(), call[1]);
  const bool backwards = *count < 0;
  auto found = list.Matches(backwards ? End::kTail : End::kHead, call[3], MagnitudeOf(*count));
  if (backwards) std::ranges::reverse(found);
  list.Remove(found);
  call.reply.Integer(std::ssize(found));
}

/// LPOS's options.
struct Search {
  std::int64_t rank = 1;
  std::optional<std::uint64_t> count;  ///< 0: all
  std::uint64_t compared_max = 0;      ///< 0: all
};

std::optional<Search> ParseSearch(const Call& call) {
  Search search;
  for (std::size_t i = 3; i < call.size(); i += 2) {
    if (i + 1 == call.size()) return call.SyntaxError(), std::nullopt;
    const auto number = ParseInteger(call[i + 1]);
    if (IsWord(call[i], "rank")) {
      if (!number) return call.NotInteger(), std::nullopt;
      if (*number == std::numeric_limits<std::int64_t>::min()) {
        call.reply.Error(
            "ERR value is out of range, value must between -9223372036854775807 and "
            "9223372036854775807");
        return std::nullopt;
      }
      search.rank = *number;
      if (*number != 0) continue;
      call.reply.Error(
          "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or "
          "use negative to start from the end of the list");
      return std::nullopt;
    }
    const bool count = IsWord(call[i], "count");
    if (!count && !IsWord(call[i], "maxlen")) return call.SyntaxError(), std::nullopt;
    if (!number || *number < 0) {
      call.reply.Error(count ? "ERR COUNT can't be negative" : "ERR MAXLEN can't be negative");
      return std::nullopt;
    }
    const auto value = static_cast<std::uint64_t>(*number);
    if (count) {
      search.count = value;
    } else {
      search.compared_max = value;
    }
  }
  return search;
}

void LPos(const Call& call) {
  const auto search = ParseSearch(call);
  if (!search || !IsList(call, call[1])) return;
  const List list(call.objects(), call[1]);
  const bool backwards = search->rank < 0;
  // The smallest number has no counterpart: Redis takes any match then.
  const std::uint64_t rank = MagnitudeOf(search->rank);
  const std::uint64_t most = search->count.value_or(1);
  const auto matches = list.Matches(backwards ? End::kTail : End::kHead, call[2],
                                    most == 0 ? 0 : rank - 1 + most, search->compared_max);
  std::vector<std::int64_t> found;
  for (std::size_t i = rank - 1; i < matches.size(); ++i) found.push_back(matches[i].index);
  if (!search->count) return found.empty() ? call.reply.Null() : call.reply.Integer(found.front());
  call.reply.Array(found.size());
  for (const std::int64_t index : found) call.reply.Integer(index);
}

}  // namespace

std::optional<List::End> ParseEnd(std::string_view word) {
  if (IsWord(word, "left")) return End::kHead;
  if (IsWord(word, "right")) return End::kTail;
  return std::nullopt;
}

void MoveElement(const Call& call, List::End from, List::End to) {
  if (call.view.Find(call[1]).type == ObjectType::kNone) return call.reply.Null();
  if (!IsList(call, call[1]) || !IsList(call, call[2])) return;
  List source(call.objects(), call[1]), target(call.objects(), call[2]);
  const auto moved = source.At(from, 1);
  if (moved.empty()) return call.reply.Null();
  if (!HasRoom(call, target, to, 1)) return;
  // In this order a list that is its own target is never empty, and keeps its time to live.
  target.Push(to, moved.front().value);
  source.Drop(from, 1);
  call.reply.Bulk(moved.front().value);
}

Handler ListHandler(CommandId id) {
  switch (id) {
    case CommandId::kLpush:
    case CommandId::kRpush:
    case CommandId::kLpushx:
    case CommandId::kRpushx:
      return Push;
    case CommandId::kLpop:
    case CommandId::kRpop:
      return Pop;
    case CommandId::kLlen:
      return LLen;
    case CommandId::kLrange:
      return LRange;
    case CommandId::kLtrim:
      return LTrim;
    case CommandId::kLindex:
      return LIndex;
    case CommandId::kLset:
      return LSet;
    case CommandId::kLinsert:
      return LInsert;
    case CommandId::kLrem:
      return LRem;
    case CommandId::kLpos:
      return LPos;
    default:
      return nullptr;
  }
}

}  // namespace coterie::redis::ordered
