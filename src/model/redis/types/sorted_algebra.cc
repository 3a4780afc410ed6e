// Unions, intersections and differences of sorted sets, and of sets as sorted sets with scores
// of 1.
#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "model/redis/reply/text.h"
#include "model/redis/types/commands.h"
#include "model/redis/types/member_merge.h"

namespace coterie::redis::types {
namespace {

enum class Operation : std::uint8_t { kUnion, kIntersection, kDifference };
enum class Aggregate : std::uint8_t { kSum, kLeast, kGreatest, kCount };

struct Request {
  Operation operation = Operation::kUnion;
  bool stores = false, counts = false;
  std::vector<MergeSource> sources;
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
  for (MergeSource& source : request.sources) {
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
double Contribution(Aggregate aggregate, const MergeSource& source, double score) {
  return aggregate == Aggregate::kCount ? source.weight : source.weight * score;
}

double Weigh(Aggregate aggregate, const MergeSource& source, double score) {
  const double weighed = Contribution(aggregate, source, score);
  return std::isnan(weighed) ? 0 : weighed;
}

double CombinedScore(const Request& request, std::span<const Occurrence> found) {
  const Aggregate aggregate = request.aggregate;
  double score = Weigh(aggregate, *found.front().source, found.front().score);
  // Redis's intersection turns a NaN into 0 only for the first source.
  const auto part = request.operation == Operation::kUnion ? Weigh : Contribution;
  for (const Occurrence& one : found.subspan(1)) {
    score = Join(aggregate, score, part(aggregate, *one.source, one.score));
  }
  return score;
}

void Combine(KeyView& keys, Request& request, const KeyView::MemberSink& add) {
  const auto visit = [&](std::string_view member, std::span<const Occurrence> found) {
    add(member, CombinedScore(request, found));
  };
  if (request.operation == Operation::kDifference) {
    return VisitDifference(keys, request.sources, visit);
  }
  // The smallest first: sums of floats depend on the order, too.
  std::ranges::sort(request.sources, {},
                    [](const MergeSource& one) { return std::pair(one.size, one.position); });
  if (request.operation == Operation::kUnion) return VisitUnion(keys, request.sources, visit);
  VisitIntersection(keys, request.sources, request.limit, visit);
}

void ZCombine(const KeyCall& call) {
  auto request = Parse(call);
  if (!request) return;
  const auto produce = [&](const KeyView::MemberSink& add) { Combine(call.keys, *request, add); };
  if (request->stores) return call.StoreMembers(call[1], ObjectType::kSortedSet, produce);
  if (request->counts) {
    std::int64_t found = 0;
    produce([&found](auto, auto) { ++found; });
    return call.reply.Integer(found);
  }
  std::vector<Scored> members = call.keys.CollectMembers(produce);
  std::ranges::sort(members, [&call](const Scored& a, const Scored& b) {
    call.keys.Tick();
    return std::tie(a.score, a.member) < std::tie(b.score, b.member);
  });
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
