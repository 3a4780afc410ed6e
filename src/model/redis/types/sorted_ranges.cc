// What of a sorted set lies between two bounds: by rank, by score, or, among equal scores, by
// bytes.
#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "model/redis/reply/text.h"
#include "model/redis/types/commands.h"

namespace coterie::redis::types {
namespace {

using By = SortedRange::By;

struct Query : SortedRange {
  bool with_scores = false;
};

std::optional<ScoreLimit> ParseScoreLimit(std::string_view text) {
  ScoreLimit limit;
  if (text.starts_with('(')) {
    limit.exclusive = true;
    text.remove_prefix(1);
  }
  const auto score = ParseDouble(text);
  if (!score) return std::nullopt;
  limit.score = *score;
  return limit;
}

std::optional<BytesLimit> ParseBytesLimit(std::string_view text) {
  if (text == "-") return BytesLimit{BytesLimit::Kind::kLowest, false, {}};
  if (text == "+") return BytesLimit{BytesLimit::Kind::kHighest, false, {}};
  if (!text.starts_with('(') && !text.starts_with('[')) return std::nullopt;
  return BytesLimit{BytesLimit::Kind::kValue, text.front() == '(', text.substr(1)};
}

/// "key from to" at words[at], as the client gave them: with a reversed range of scores or bytes,
/// the high one first. Ranks become an offset and a limit. False with the error written.
bool ParseLimits(const KeyCall& call, std::size_t at, SortedRange& range) {
  const std::string_view low = call[range.reversed ? at + 2 : at + 1];
  const std::string_view high = call[range.reversed ? at + 1 : at + 2];
  if (range.by == By::kScore) {
    const auto min = ParseScoreLimit(low), max = ParseScoreLimit(high);
    if (!min || !max) return call.reply.Error("ERR min or max is not a float"), false;
    range.min_score = *min;
    range.max_score = *max;
    return call.Expect(call[at], ObjectType::kSortedSet);
  }
  if (range.by == By::kBytes) {
    const auto min = ParseBytesLimit(low), max = ParseBytesLimit(high);
    if (!min || !max) return call.reply.Error("ERR min or max not valid string range item"), false;
    range.min_bytes = *min;
    range.max_bytes = *max;
    return call.Expect(call[at], ObjectType::kSortedSet);
  }
  const auto begin = ParseInteger(call[at + 1]), end = ParseInteger(call[at + 2]);
  if (!begin || !end) return call.NotInteger(), false;
  if (!call.Expect(call[at], ObjectType::kSortedSet)) return false;
  const std::int64_t size = call.keys.SizeOf(call[at], ObjectType::kSortedSet);
  const std::int64_t last = std::min(*end < 0 ? *end + size : *end, size - 1);
  range.offset = *begin < 0 ? std::max<std::int64_t>(*begin + size, 0) : *begin;
  range.limit = range.offset > last ? 0 : last - range.offset + 1;
  return true;
}

/// What "key from to" at words[at] has; nullopt with the error written.
std::optional<std::vector<Scored>> Evaluate(const KeyCall& call, std::size_t at,
                                            SortedRange range) {
  if (!ParseLimits(call, at, range)) return std::nullopt;
  if (range.offset < 0 || range.limit == 0) return std::vector<Scored>();
  return call.keys.Within(call[at], range);
}

Query Preset(CommandId id) {
  Query query;
  switch (id) {
    case CommandId::kZrevrange:
      query.reversed = true;
      break;
    case CommandId::kZrangebyscore:
    case CommandId::kZcount:
    case CommandId::kZremrangebyscore:
      query.by = By::kScore;
      break;
    case CommandId::kZrevrangebyscore:
      query.by = By::kScore;
      query.reversed = true;
      break;
    case CommandId::kZrangebylex:
    case CommandId::kZlexcount:
    case CommandId::kZremrangebylex:
      query.by = By::kBytes;
      break;
    case CommandId::kZrevrangebylex:
      query.by = By::kBytes;
      query.reversed = true;
      break;
    default:
      break;
  }
  return query;
}

/// The options from words[first] on; nullopt with the error written.
std::optional<Query> ParseOptions(const KeyCall& call, std::size_t first) {
  const CommandId id = call.command.id;
  Query query = Preset(id);
  const bool any = id == CommandId::kZrange || id == CommandId::kZrangestore;
  for (std::size_t i = first; i < call.size(); ++i) {
    if (id != CommandId::kZrangestore && IsWord(call[i], "withscores")) {
      query.with_scores = true;
    } else if (IsWord(call[i], "limit") && i + 2 < call.size()) {
      const auto offset = ParseInteger(call[i + 1]);
      const auto limit = ParseInteger(call[i + 2]);
      if (!offset || !limit) return call.NotInteger(), std::nullopt;
      query.offset = *offset;
      query.limit = *limit;
      i += 2;
    } else if (any && !query.reversed && IsWord(call[i], "rev")) {
      query.reversed = true;
    } else if (any && query.by == By::kRank && IsWord(call[i], "byscore")) {
      query.by = By::kScore;
    } else if (any && query.by == By::kRank && IsWord(call[i], "bylex")) {
      query.by = By::kBytes;
    } else {
      return call.SyntaxError(), std::nullopt;
    }
  }
  if (query.limit != -1 && query.by == By::kRank) {
    call.reply.Error(
        "ERR syntax error, LIMIT is only supported in combination with either BYSCORE "
        "or BYLEX");
    return std::nullopt;
  }
  if (query.with_scores && query.by == By::kBytes) {
    call.reply.Error("ERR syntax error, WITHSCORES not supported in combination with BYLEX");
    return std::nullopt;
  }
  return query;
}

void ZRange(const KeyCall& call) {
  const auto query = ParseOptions(call, 4);
  if (!query) return;
  const auto found = Evaluate(call, 1, *query);
  if (found) ReplyMembers(call.reply, *found, query->with_scores);
}

void ZRangeStore(const KeyCall& call) {
  auto query = ParseOptions(call, 5);
  if (!query || !ParseLimits(call, 2, *query)) return;
  call.StoreMembers(call[1], ObjectType::kSortedSet, [&](const KeyView::MemberSink& add) {
    if (query->offset < 0 || query->limit == 0) return;
    const KeyView::MemberPages pages = call.keys.ReadWithin(call[2], *query);
    std::vector<Scored> page = pages ? pages() : call.keys.Within(call[2], *query);
    for (; !page.empty(); page = pages ? pages() : std::vector<Scored>()) {
      for (const Scored& one : page) add(one.member, one.score);
    }
  });
}

void ZCount(const KeyCall& call) {
  Query query = Preset(call.command.id);
  if (ParseLimits(call, 1, query)) call.reply.Integer(call.keys.CountWithin(call[1], query));
}

void ZRemRange(const KeyCall& call) {
  const auto found = Evaluate(call, 1, Preset(call.command.id));
  if (!found) return;
  const auto make = [&] {
    for (const Scored& scored : *found) {
      call.keys.RemoveElement(call[1], ObjectType::kSortedSet, scored.member);
    }
  };
  if (call.Change(make)) call.reply.Integer(std::ssize(*found));
}

}  // namespace

KeyHandler SortedRangeHandler(CommandId id) {
  switch (id) {
    case CommandId::kZrange:
    case CommandId::kZrevrange:
    case CommandId::kZrangebyscore:
    case CommandId::kZrevrangebyscore:
    case CommandId::kZrangebylex:
    case CommandId::kZrevrangebylex:
      return ZRange;
    case CommandId::kZrangestore:
      return ZRangeStore;
    case CommandId::kZcount:
    case CommandId::kZlexcount:
      return ZCount;
    case CommandId::kZremrangebyrank:
    case CommandId::kZremrangebyscore:
    case CommandId::kZremrangebylex:
      return ZRemRange;
    default:
      return nullptr;
  }
}

}  // namespace coterie::redis::types
