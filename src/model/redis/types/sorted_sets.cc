#include <cmath>
#include <string>
#include <utility>

#include "model/redis/reply/text.h"
#include "model/redis/types/commands.h"

namespace coterie::redis::types {
namespace {

struct AddRequest {
  bool nx = false, xx = false, gt = false, lt = false, ch = false, incr = false;
  std::size_t first = 2;  ///< where the pairs begin
  std::vector<double> scores;
};

bool ReadFlag(std::string_view word, AddRequest& request) {
  const std::pair<std::string_view, bool*> flags[] = {{"nx", &request.nx}, {"xx", &request.xx},
                                                      {"gt", &request.gt}, {"lt", &request.lt},
                                                      {"ch", &request.ch}, {"incr", &request.incr}};
  for (const auto& [name, flag] : flags) {
    if (!IsWord(word, name)) continue;
    *flag = true;
    return true;
  }
  return false;
}

std::optional<AddRequest> ParseAdd(const KeyCall& call) {
  AddRequest request;
  if (call.command.id == CommandId::kZincrby) {
    request.incr = true;
  } else {
    while (request.first < call.size() && ReadFlag(call[request.first], request)) ++request.first;
  }
  const std::size_t rest = call.size() - request.first;
  if (rest == 0 || rest % 2 != 0) return call.SyntaxError(), std::nullopt;
  std::string_view error;
  if (request.nx && request.xx) {
    error = "ERR XX and NX options at the same time are not compatible";
  } else if ((request.gt && (request.nx || request.lt)) || (request.lt && request.nx)) {
    error = "ERR GT, LT, and/or NX options at the same time are not compatible";
  } else if (request.incr && rest > 2) {
    error = "ERR INCR option supports a single increment-element pair";
  }
  if (!error.empty()) return call.reply.Error(error), std::nullopt;
  for (std::size_t i = request.first; i < call.size(); i += 2) {
    const auto score = ParseDouble(call[i]);
    if (!score) return call.NotFloat(), std::nullopt;
    request.scores.push_back(*score);
  }
  return request;
}

/// What becomes of one member: its score, or nullopt if it stays as it is.
std::optional<double> NewScore(const AddRequest& request, std::optional<double> old, double score) {
  if (!old) return request.xx ? std::nullopt : std::optional(score);
  if (request.nx) return std::nullopt;
  if (request.incr) score += *old;
  if (request.gt && score <= *old) return std::nullopt;
  if (request.lt && score >= *old) return std::nullopt;
  return score;
}

void Increase(const KeyCall& call, const AddRequest& request) {
  const std::string_view member = call[request.first + 1];
  const double amount = request.scores.front();
  auto score = NewScore(request, call.keys.ScoreOf(call[1], member), amount);
  if (!score) return call.reply.Null();
  if (std::isnan(*score)) return call.reply.Error("ERR resulting score is not a number (NaN)");
  const auto make = [&] { score = call.keys.AddToScore(call[1], member, amount); };
  if (call.Change(make)) call.reply.Double(*score);
}

void ZAdd(const KeyCall& call) {
  const auto request = ParseAdd(call);
  if (!request) return;
  const std::string_view decides = request->nx   ? "nx"
                                   : request->xx ? "xx"
                                   : request->gt ? "gt"
                                   : request->lt ? "lt"
                                                 : "";
  if (!decides.empty() && !call.keys.MayDecide(decides)) return;
  if (!call.Expect(call[1], ObjectType::kSortedSet)) return;
  if (request->incr) return Increase(call, *request);
  std::int64_t added = 0, updated = 0;
  const auto make = [&] {
    for (std::size_t i = 0; i < request->scores.size(); ++i) {
      const std::string_view member = call[request->first + 2 * i + 1];
      const auto old = call.keys.ScoreOf(call[1], member);
      const auto score = NewScore(*request, old, request->scores[i]);
      if (!score || score == old) continue;
      ++(old ? updated : added);
      call.keys.SetScore(call[1], member, *score);
    }
  };
  if (call.Change(make)) call.reply.Integer(request->ch ? added + updated : added);
}

void ZScore(const KeyCall& call) {
  if (!call.Expect(call[1], ObjectType::kSortedSet)) return;
  if (call.command.id == CommandId::kZmscore) call.reply.Array(call.size() - 2);
  for (const std::string_view member : call.words.subspan(2)) {
    const auto score = call.keys.ScoreOf(call[1], member);
    if (score) {
      call.reply.Double(*score);
    } else {
      call.reply.Null();
    }
  }
}

void ZRank(const KeyCall& call) {
  if (call.size() > 4) return call.WrongArity();
  const bool with_score = call.size() == 4;
  if (with_score && !IsWord(call[3], "withscore")) return call.SyntaxError();
  if (!call.Expect(call[1], ObjectType::kSortedSet)) return;
  const auto score = call.keys.ScoreOf(call[1], call[2]);
  if (!score) return with_score ? call.reply.NullArray() : call.reply.Null();
  const bool reversed = call.command.id == CommandId::kZrevrank;
  const std::int64_t rank = call.keys.RankOf(call[1], {std::string(call[2]), *score}, reversed);
  if (with_score) call.reply.Array(2);
  call.reply.Integer(rank);
  if (with_score) call.reply.Double(*score);
}

}  // namespace

void ReplyMembers(Reply& reply, const std::vector<Scored>& members, bool with_scores) {
  const bool pairs = with_scores && reply.protocol() >= 3;
  reply.Array(members.size() * (with_scores && !pairs ? 2 : 1));
  for (const Scored& scored : members) {
    if (pairs) reply.Array(2);
    reply.Bulk(scored.member);
    if (with_scores) reply.Double(scored.score);
  }
}

KeyHandler SortedSetHandler(CommandId id) {
  switch (id) {
    case CommandId::kZadd:
    case CommandId::kZincrby:
      return ZAdd;
    case CommandId::kZscore:
    case CommandId::kZmscore:
      return ZScore;
    case CommandId::kZrank:
    case CommandId::kZrevrank:
      return ZRank;
    default:
      return nullptr;
  }
}

}  // namespace coterie::redis::types
