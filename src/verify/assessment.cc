#include "verify/assessment.h"

#include <fmt/format.h>
#include <algorithm>
#include <map>
#include <numeric>
#include <utility>
#include "check/linearizable.h"
#include "check/register_history.h"
#include "check/sequential.h"
#include "check/session_guarantees.h"
#include "verify/shrink.h"

namespace coterie::verify {
namespace {

using check::Answer;
using check::History;
using check::Operation;
using check::Verdict;
using keyspace::ReadLevel;

// The checkers below linearizability need memory in the square of these.
constexpr std::size_t kConnectedOperationsMax = 5000;
constexpr std::uint64_t kSequentialWorkMax = 20'000'000;

/// Indexes of operations. Only the part that is being checked is copied.
using HistoryPart = std::vector<std::size_t>;

/// The parts that share no key and, if `by_client`, no client. A level holds if it holds for each.
std::vector<HistoryPart> IndependentParts(const History& history, bool by_client) {
  std::vector<std::size_t> parent(history.operations.size());
  std::iota(parent.begin(), parent.end(), 0);
  const auto root = [&parent](std::size_t i) {
    while (parent[i] != i) i = parent[i] = parent[parent[i]];
    return i;
  };
  std::map<std::string, std::size_t> first_user;
  for (std::size_t i = 0; i < parent.size(); ++i) {
    const Operation& operation = history.operations[i];
    const auto join = [&](const std::string& name) {
      parent[root(i)] = root(first_user.try_emplace(name, i).first->second);
    };
    if (by_client) join(fmt::format("client {}", operation.process));
    for (const check::Compare& compare : operation.compares) join("key " + compare.key);
    for (const auto* const branch : {&operation.success, &operation.failure}) {
      for (const check::Step& step : *branch) {
        if (!step.range_end.empty()) {
          std::iota(parent.begin(), parent.end(), 0);
          return {parent};
        }
        join("key " + step.key);
      }
    }
  }
  std::vector<HistoryPart> parts;
  std::map<std::size_t, std::size_t> numbers;
  for (std::size_t i = 0; i < parent.size(); ++i) {
    const auto [number, added] = numbers.try_emplace(root(i), parts.size());
    if (added) parts.emplace_back();
    parts[number->second].push_back(i);
  }
  return parts;
}

bool HasEvidence(const History& history) {
  const auto observes = [](const Operation& one) {
    return one.outcome == Operation::Outcome::kOk && !one.serializable &&
           (!one.compares.empty() ||
            std::ranges::count(one.taken(), check::Step::Kind::kGet, &check::Step::kind) != 0);
  };
  return std::ranges::any_of(history.operations, observes) &&
         std::ranges::any_of(history.operations, &Operation::wrote);
}

/// Also returns the part with the violation.
std::pair<Verdict, History> CheckParts(const History& history, Level level,
                                       const Expired& expired) {
  const bool by_client =
      level.level != ReadLevel::kLinearizable && level.level != ReadLevel::kEventual;
  Verdict all;
  for (const HistoryPart& indexes : IndependentParts(history, by_client)) {
    if (expired()) return {Verdict::Unknown("The time for checking ran out."), History()};
    History part;
    part.operations.reserve(indexes.size());
    for (const std::size_t i : indexes) part.operations.push_back(history.operations[i]);
    Verdict one = CheckLevel(part, level);
    if (one.answer == Answer::kViolation) return {std::move(one), std::move(part)};
    if (!one.ok()) all = std::move(one);
  }
  return {all, History()};
}

Verdict CheckLinearizableWithin(const History& history) {
  return check::CheckLinearizable(history,
                                  {.steps_max = 20'000'000, .memo_entries_max = 2'000'000});
}

}  // namespace

Verdict CheckLevel(const History& history, Level level) {
  if (level.level == ReadLevel::kLinearizable) return CheckLinearizableWithin(history);
  Verdict verdict;
  const auto registers = check::RegistersOf(history, &verdict);
  if (!registers || level.level == ReadLevel::kEventual) return verdict;
  if (history.operations.size() > kConnectedOperationsMax)
    return Verdict::Unknown(
        "This level can be checked for at most 5,000 operations that share keys or clients.");
  if (level.level == ReadLevel::kSequential)
    return check::CheckSequential(
        history, kSequentialWorkMax / (16 + registers->sessions.size() + registers->keys));
  if (level.level == ReadLevel::kBounded)
    return level.versions == 0 ? check::CheckBounded(history, level.age_ms)
                               : check::CheckBehind(history, level.versions);
  if (level.level == ReadLevel::kCausal) return check::CheckGuarantees(history, check::kCausal);
  return check::CheckGuarantees(
      history, check::kReadYourWrites | check::kMonotonicReads | check::kOrderedWrites);
}

std::optional<Level> Assessment::observed() const {
  const auto found = std::ranges::find(levels, Answer::kOk, &std::pair<Level, Answer>::second);
  return found == levels.end() ? std::nullopt : std::optional(found->first);
}

Assessment Assess(const History& history, Level required, const std::optional<Verdict>& converged,
                  const Expired& expired, const Expired& others_expired) {
  Verdict premise = converged.value_or(Verdict());
  if (premise.ok() && !HasEvidence(history))
    premise = Verdict::Unknown(
        "The history needs at least one successful write and one successful read.");
  auto [checked, part] = CheckParts(history, required, expired);
  Assessment assessment{required, checked};
  if (!part.operations.empty()) {
    const auto violates = [required](const History& smaller) {
      return CheckLevel(smaller, required).answer == Answer::kViolation;
    };
    assessment.counterexample = std::move(part);
    assessment.minimal = Shrink(assessment.counterexample, violates, expired);
    assessment.verdict = CheckLevel(assessment.counterexample, required);
  }
  std::vector<Level> levels{{ReadLevel::kLinearizable},
                            {ReadLevel::kSequential},
                            {ReadLevel::kCausal},
                            {ReadLevel::kSession}};
  if (required.level == ReadLevel::kBounded) levels.push_back(required);
  if (converged) levels.push_back({ReadLevel::kEventual});
  // The check of linearizability skips reads that are marked as stale, so then it implies nothing.
  const bool ordered = std::ranges::none_of(history.operations, &Operation::serializable);
  // A stronger level that holds can still decide the required one.
  const Expired& limit =
      others_expired && checked.answer != Answer::kUnknown ? others_expired : expired;
  bool implied = false;
  for (const Level& level : levels) {
    Verdict verdict = level == required ? assessment.verdict : Verdict();
    if (level != required && !implied) verdict = CheckParts(history, level, limit).first;
    if (implied && verdict.answer == Answer::kUnknown && level.level != ReadLevel::kBounded)
      verdict = {};
    implied = ordered && verdict.ok();
    if (verdict.answer != Answer::kViolation && !premise.ok()) verdict = premise;
    if (level == required) assessment.verdict = verdict;
    assessment.levels.emplace_back(level, verdict.answer);
  }
  return assessment;
}

}  // namespace coterie::verify
