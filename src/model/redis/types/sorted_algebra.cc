// Unions, intersections and differences of sorted sets, and of sets as sorted sets with scores
// of 1.
#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "model/redis/reply/text.h"
#include "model/redis/types/commands.h"

namespace coterie::redis::types {
namespace {

enum class Operation : std::uint8_t { kUnion, kIntersection, kDifference };
enum class Aggregate : std::uint8_t { kSum, kLeast, kGreatest, kCount };
using Scores = std::map<std::string, double, std::less<>>;

struct Source {
  std::string_view key;
  ObjectType type = ObjectType::kNone;
  std::int64_t size = 0;
  std::size_t index = 0;
  double weight = 1;
};

struct Request {
  Operation operation = Operation::kUnion;
  bool stores = false, counts = false;
  std::vector<Source> sources;
  Aggregate aggregate = Aggregate::kSum;
  bool with_scores = false;
  std::int64_t limit = 0;  ///< 0: none
};

Request Preset(CommandId id) {
  Request request;
  switch (id) {
    case CommandId::kZinter:
    case CommandId::kZinterstore:
    case CommandId::kZintercard:
      request.operation = Operation::kIntersection;
      break;
    case CommandId::kZdiff:
    case CommandId::kZdiffstore:
      request.operation = Operation::kDifference;
      break;
    default:
      break;
  }
  request.stores = id == CommandId::kZunionstore || id == CommandId::kZinterstore ||
                   id == CommandId::kZdiffstore;
  request.counts = id == CommandId::kZintercard;
  return request;
}

/// "numkeys key [key ...]" from words[i] on, which moves behind them. False with the error written.
bool ParseSources(const KeyCall& call, std::size_t& i, Request& request) {
  const auto keys = ParseInteger(call[i]);
  if (!keys) return call.NotInteger(), false;
  if (*keys < 1) {
    call.reply.Error(
        fmt::format("ERR at least 1 input key is needed for '{}' command", call.command.name));
    return false;
  }
  if (static_cast<std::uint64_t>(*keys) > call.size() - i - 1) return call.SyntaxError(), false;
  const std::size_t end = i + 1 + static_cast<std::size_t>(*keys);
  for (++i; i < end; ++i) {
    const bool set = call.keys.TypeOf(call[i]) == ObjectType::kSet;
    const ObjectType type = set ? ObjectType::kSet : ObjectType::kSortedSet;
    if (!call.Expect(call[i], type)) return false;
    request.sources.push_back({call[i], type, call.keys.SizeOf(call[i], type), i});
  }
  return true;
}

bool ParseWeights(const KeyCall& call, std::size_t i, Request& request) {
  for (Source& source : request.sources) {
    const auto weight = ParseDouble(call[i++]);
    if (!weight) return call.reply.Error("ERR weight value is not a float"), false;
    source.weight = *weight;
  }
  return true;
}

bool ParseAggregate(const KeyCall& call, std::string_view word, Request& request) {
  if (IsWord(word, "sum")) {
    request.aggregate = Aggregate::kSum;
  } else if (IsWord(word, "min")) {
    request.aggregate = Aggregate::kLeast;
  } else if (IsWord(word, "max")) {
    request.aggregate = Aggregate::kGreatest;
  } else if (IsWord(word, "count")) {
    request.aggregate = Aggregate::kCount;
  } else {
    return call.SyntaxError(), false;
  }
  return true;
}

std::optional<Request> Parse(const KeyCall& call) {
  Request request = Preset(call.command.id);
  std::size_t i = request.stores ? 2 : 1;
  if (!ParseSources(call, i, request)) return std::nullopt;
  const bool weighs = request.operation != Operation::kDifference && !request.counts;
  while (i < call.size()) {
    const std::size_t more = call.size() - i - 1;
    if (weighs && more >= request.sources.size() && IsWord(call[i], "weights")) {
      if (!ParseWeights(call, i + 1, request)) return std::nullopt;
      i += 1 + request.sources.size();
    } else if (weighs && more >= 1 && IsWord(call[i], "aggregate")) {
      if (!ParseAggregate(call, call[i + 1], request)) return std::nullopt;
      i += 2;
    } else if (!request.stores && !request.counts && IsWord(call[i], "withscores")) {
      request.with_scores = true;
      ++i;
    } else if (request.counts && more >= 1 && IsWord(call[i], "limit")) {
      const auto limit = ParseInteger(call[i + 1]);
      if (!limit || *limit < 0) {
        return call.reply.Error("ERR LIMIT can't be negative"), std::nullopt;
      }
      request.limit = *limit;
      i += 2;
    } else {
      return call.SyntaxError(), std::nullopt;
    }
  }
  return request;
}

double Join(Aggregate aggregate, double a, double b) {
  if (aggregate == Aggregate::kLeast) return std::min(a, b);
  if (aggregate == Aggregate::kGreatest) return std::max(a, b);
  const double sum = a + b;
  return std::isnan(sum) ? 0 : sum;  // of infinities
}

/// What a member with `score` in `source` contributes. COUNT adds up the weights alone.
double Contribution(Aggregate aggregate, const Source& source, double score) {
  return aggregate == Aggregate::kCount ? source.weight : source.weight * score;
}

double Weigh(Aggregate aggregate, const Source& source, double score) {
  const double weighed = Contribution(aggregate, source, score);
  return std::isnan(weighed) ? 0 : weighed;
}

Scores ScoresOf(const KeyCall& call, const Source& source) {
  Scores out;
  call.keys.Visit(source.key, source.type, [&](const KeyView::Element& member) {
    out.emplace(member.name, member.score);
    return true;
  });
  return out;
}

std::optional<double> ScoreIn(const KeyCall& call, const Source& source, std::string_view member) {
  if (source.type != ObjectType::kSet) return call.keys.ScoreOf(source.key, member);
  return call.keys.HasMember(source.key, member) ? std::optional(1.0) : std::nullopt;
}

Scores Intersect(const KeyCall& call, const Request& request) {
  Scores out;
  const Source& first = request.sources.front();
  for (const auto& [member, score] : ScoresOf(call, first)) {
    std::optional<double> joined = Weigh(request.aggregate, first, score);
    for (std::size_t i = 1; joined && i < request.sources.size(); ++i) {
      const auto other = ScoreIn(call, request.sources[i], member);
      if (other) {
        joined = Join(request.aggregate, *joined,
                      Contribution(request.aggregate, request.sources[i], *other));
      } else {
        joined.reset();
      }
    }
    if (joined) out.emplace(member, *joined);
    if (request.limit != 0 && std::ssize(out) == request.limit) break;
  }
  return out;
}

Scores Combine(const KeyCall& call, Request& request) {
  if (request.operation == Operation::kDifference) {
    Scores out = ScoresOf(call, request.sources.front());
    for (std::size_t i = 1; i < request.sources.size(); ++i) {
      const Source& other = request.sources[i];
      // With several other sets, each costs at most its own size.
      if (request.sources.size() > 2 && other.size < std::ssize(out)) {
        for (const auto& [member, score] : ScoresOf(call, other)) out.erase(member);
        continue;
      }
      std::erase_if(out,
                    [&](const auto& one) { return ScoreIn(call, other, one.first).has_value(); });
    }
    return out;
  }
  // The smallest first: sums of floats depend on the order, too.
  std::ranges::sort(request.sources, {},
                    [](const Source& source) { return std::pair(source.size, source.index); });
  if (request.operation == Operation::kIntersection) return Intersect(call, request);
  Scores out;
  for (const Source& source : request.sources) {
    for (const auto& [member, score] : ScoresOf(call, source)) {
      const double weighed = Weigh(request.aggregate, source, score);
      const auto [at, added] = out.emplace(member, weighed);
      if (!added) at->second = Join(request.aggregate, at->second, weighed);
    }
  }
  return out;
}

void ZCombine(const KeyCall& call) {
  auto request = Parse(call);
  if (!request) return;
  const Scores scores = Combine(call, *request);
  if (request->counts) return call.reply.Integer(std::ssize(scores));
  std::vector<Scored> members;
  for (const auto& [member, score] : scores) members.push_back({member, score});
  if (request->stores) return StoreMembers(call, members);
  std::ranges::sort(members, {}, [](const Scored& one) { return std::tie(one.score, one.member); });
  ReplyMembers(call.reply, members, request->with_scores);
}

}  // namespace

KeyHandler SortedAlgebraHandler(CommandId id) {
  switch (id) {
    case CommandId::kZunion:
    case CommandId::kZunionstore:
    case CommandId::kZinter:
    case CommandId::kZinterstore:
    case CommandId::kZdiff:
    case CommandId::kZdiffstore:
    case CommandId::kZintercard:
      return ZCombine;
    default:
      return nullptr;
  }
}

}  // namespace coterie::redis::types
