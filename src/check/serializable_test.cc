#include "check/serializable.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <numeric>
#include <set>

#include "base/random.h"

namespace coterie::check {
namespace {

using Outcome = Operation::Outcome;
using Step = ListTransaction::Step;

Step Append(std::string key, std::int64_t element) {
  return {.key = std::move(key), .append = true, .element = element};
}
Step Read(std::string key, std::vector<std::int64_t> seen) {
  return {.key = std::move(key), .seen = std::move(seen)};
}

/// One after the other in time, unless `at` says otherwise.
std::vector<ListTransaction> Planned(std::vector<std::vector<Step>> transactions,
                                     bool at_once = true) {
  std::vector<ListTransaction> history;
  for (std::vector<Step>& steps : transactions) {
    const auto n = static_cast<std::int64_t>(history.size());
    history.push_back({.process = history.size(),
                       .invoke_ns = at_once ? 0 : 10 * n,
                       .return_ns = at_once ? 100 : 10 * n + 5,
                       .outcome = Outcome::kOk,
                       .steps = std::move(steps)});
  }
  return history;
}

std::string Judged(const std::vector<ListTransaction>& history,
                   RealTime real_time = RealTime::kIgnored) {
  const Verdict verdict = CheckSerializable(history, real_time);
  if (verdict.ok()) return "ok";
  return verdict.explanation.substr(0, verdict.explanation.find(':'));
}

TEST(Serializable, NamesTheAnomalies) {
  EXPECT_EQ(Judged(Planned({{Append("x", 1), Append("y", 1)},
                            {Append("x", 2), Append("y", 2)},
                            {Read("x", {1, 2}), Read("y", {1, 2})}})),
            "ok");
  EXPECT_EQ(Judged(Planned({{Append("x", 1), Append("y", 1)},
                            {Append("x", 2), Append("y", 2)},
                            {Read("x", {1, 2})},
                            {Read("y", {2, 1})}})),
            "G0");
  EXPECT_EQ(Judged(Planned({{Append("x", 1), Read("y", {1})}, {Append("y", 1), Read("x", {1})}})),
            "G1c");
  // Read skew: x after the writer, y before it.
  EXPECT_EQ(Judged(Planned({{Append("x", 1), Append("y", 1)}, {Read("x", {1}), Read("y", {})}})),
            "G-single");
  // A lost update is one, too.
  EXPECT_EQ(Judged(Planned({{Read("x", {}), Append("x", 1)}, {Read("x", {}), Append("x", 2)}})),
            "G-single");
  // Write skew.
  EXPECT_EQ(Judged(Planned({{Read("x", {}), Append("y", 1)}, {Read("y", {}), Append("x", 1)}})),
            "G2");
  EXPECT_EQ(Judged(Planned({{Append("x", 1), Append("x", 2)}, {Read("x", {1})}})), "G1b");
  EXPECT_EQ(Judged(Planned({{Append("x", 1), Read("x", {})}})), "internal");
  auto failed = Planned({{Append("x", 1)}, {Read("x", {1})}});
  failed[0].outcome = Outcome::kFailed;
  EXPECT_EQ(Judged(failed), "G1a");
}

TEST(Serializable, KnowsTheTime) {
  const auto stale = Planned({{Append("x", 1)}, {Read("x", {})}}, /*at_once=*/false);
  EXPECT_EQ(Judged(stale), "ok");
  EXPECT_EQ(Judged(stale, RealTime::kPerKey), "stale");
  EXPECT_EQ(Judged(stale, RealTime::kStrict), "G-single-realtime");
  // Two keys, written one after the other; a reader of both sees the second alone. All the while
  // each key by itself looks fine.
  auto reversed = Planned({{Append("x", 1)}, {Append("y", 1)}, {Read("x", {}), Read("y", {1})}},
                          /*at_once=*/false);
  reversed[2].invoke_ns = 1;
  EXPECT_EQ(Judged(reversed, RealTime::kPerKey), "ok");
  EXPECT_EQ(Judged(reversed, RealTime::kStrict), "G-single-realtime");
}

/// Whether some order of some of the unknown and all of the answered explains everything: tried one
/// by one.
bool HasOrder(const std::vector<ListTransaction>& history, bool strict) {
  std::vector<std::size_t> all;
  for (std::size_t n = 0; n < history.size(); ++n) {
    if (history[n].outcome != Outcome::kFailed) all.push_back(n);
  }
  for (std::uint32_t left_out = 0; left_out < 1u << all.size(); ++left_out) {
    std::vector<std::size_t> order;
    bool possible = true;
    for (std::size_t i = 0; i < all.size(); ++i) {
      const bool out = (left_out >> i & 1) != 0;
      possible = possible && !(out && history[all[i]].outcome == Outcome::kOk);
      if (!out) order.push_back(all[i]);
    }
    if (!possible) continue;
    do {
      std::map<std::string, std::vector<std::int64_t>> lists;
      std::int64_t latest_begin = -1;
      bool fits = true;
      for (const std::size_t n : order) {
        const ListTransaction& transaction = history[n];
        const bool answered = transaction.outcome == Outcome::kOk;
        // Nobody before it may have begun after it was answered.
        fits = fits && !(strict && answered && transaction.return_ns < latest_begin);
        latest_begin = std::max(latest_begin, transaction.invoke_ns);
        for (const Step& step : transaction.steps) {
          if (step.append) lists[step.key].push_back(step.element);
          if (!step.append && answered) fits = fits && lists[step.key] == step.seen;
        }
      }
      if (fits) return true;
    } while (std::next_permutation(order.begin(), order.end()));
  }
  return false;
}

/// A store that is serial mostly: some reads are of an older or another state, some writes are
/// lost.
std::vector<ListTransaction> RandomHistory(Random& random) {
  std::vector<ListTransaction> history;
  std::map<std::string, std::vector<std::int64_t>> lists, older;
  std::int64_t element = 0;
  for (std::uint64_t n = 2 + random.Below(4); n > 0; --n) {
    ListTransaction transaction{.process = n, .outcome = Outcome::kOk};
    transaction.invoke_ns = random.Between(0, 20);
    transaction.return_ns = transaction.invoke_ns + random.Between(1, 10);
    if (random.Chance(0.15)) transaction.outcome = Outcome::kUnknown;
    if (random.Chance(0.05)) transaction.outcome = Outcome::kFailed;
    const bool happens = transaction.outcome == Outcome::kOk ||
                         (transaction.outcome == Outcome::kUnknown && random.Chance(0.5));
    const auto began = lists;
    auto view = random.Chance(0.3) ? older : lists;
    for (std::uint64_t steps = 1 + random.Below(3); steps > 0; --steps) {
      const std::string key(1, static_cast<char>('x' + random.Below(2)));
      if (random.Chance(0.5)) {
        transaction.steps.push_back(Append(key, ++element));
        view[key].push_back(element);
        if (happens || random.Chance(0.1)) lists[key].push_back(element);
      } else {
        transaction.steps.push_back(Read(key, view[key]));
      }
    }
    older = began;
    history.push_back(std::move(transaction));
  }
  return history;
}

// The literal definition, on histories small enough for it.
TEST(Serializable, AgreesWithTryingEveryOrder) {
  Random random(7);
  std::map<bool, int> answers;
  for (int round = 0; round < 10'000; ++round) {
    const auto history = RandomHistory(random);
    for (const bool strict : {false, true}) {
      const Verdict verdict =
          CheckSerializable(history, strict ? RealTime::kStrict : RealTime::kIgnored);
      ASSERT_NE(verdict.answer, Answer::kUnknown);
      ASSERT_EQ(verdict.ok(), HasOrder(history, strict))
          << "round " << round << (strict ? ", strict: " : ": ") << verdict.explanation;
      ++answers[verdict.ok()];
    }
  }
  EXPECT_GT(answers[true], 2000);
  EXPECT_GT(answers[false], 2000);
}

}  // namespace
}  // namespace coterie::check
