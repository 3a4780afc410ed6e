#include "txn/saga/testing/simulated_saga.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace coterie::saga::testing {
namespace {

/// Services that keep what docs/use/sagas.md asks of participants: the same is done once, undoing
/// what never came is remembered, and what comes after that is refused.
class Participants {
 public:
  Participants(const Definition& definition, const Play& play)
      : definition_(definition), play_(play), steps_(definition.steps.size()) {}

  Answer Ask(const Order& order) {
    const auto [step, undo, number] = order.attempt;
    Answer answer{.attempt = order.attempt, .output = "{}", .trouble = "silence"};
    Service& service = steps_[step];
    if (undo) {
      const bool first = !service.undone;
      Undo(step);
      if (first && play_.undo_silently) answer.what = Answer::What::kUnknown;
      return answer;
    }
    const bool first = !std::exchange(service.asked, true);
    const Manner manner = first || play_.always ? play_.manners[step] : Manner::kOk;
    if (manner == Manner::kNothingSilently) {
      late_.push_back(step);
      answer.what = Answer::What::kUnknown;
      return answer;
    }
    if (manner == Manner::kRefuses && !service.done && !service.undone) service.refused = true;
    const bool done = Do(step);
    answer.what = done ? Answer::What::kDone : Answer::What::kRefused;
    if (manner == Manner::kDoesSilently) answer.what = Answer::What::kUnknown;
    return answer;
  }

  /// Somebody does by hand what is stuck, and says so.
  void Mend(const Instance& instance, Fold& fold) {
    for (std::size_t i = 0; i < steps_.size(); ++i) {
      if (instance.steps(static_cast<int>(i)).act().stage() != Part::STUCK) continue;
      steps_[i].refused = false;
      (void)Do(i);
      COT_ASSERT(fold.Skip(definition_.steps[i].id, ""));
    }
  }

  /// "" or what is wrong, once the saga has ended.
  std::string Judge(const Instance& instance) {
    for (const std::size_t step : late_) (void)Do(step);
    const bool completed = instance.state() == Instance::COMPLETED;
    if (!completed && instance.state() != Instance::COMPENSATED) return "it has not ended";
    const std::size_t count = steps_.size();
    for (std::size_t i = 0; i < count; ++i) {
      const Service& one = steps_[i];
      const std::string& id = definition_.steps[i].id;
      if (completed && (one.done_at == 0 || one.undone_at != 0)) return id + " is not there";
      if (!completed && one.done_at != 0 && one.undone_at == 0) return id + " is still there";
      if (!completed && definition_.steps[i].pivot && one.done_at != 0) return "past " + id;
      for (std::size_t j = 0; j < count; ++j) {
        const Service& before = steps_[j];
        if ((definition_.steps[i].before_it >> j & 1) == 0 || one.done_at == 0) continue;
        if (before.done_at == 0 || before.done_at > one.done_at) return id + " began early";
        if (!completed && before.undone_at < one.undone_at) return id + " was undone late";
      }
    }
    return "";
  }

 private:
  struct Service {
    bool asked = false;
    bool done = false;
    bool undone = false;
    bool refused = false;
    std::size_t done_at = 0;  // 0: it never had an effect
    std::size_t undone_at = 0;
  };

  bool Do(std::size_t step) {
    Service& service = steps_[step];
    if (service.undone || service.refused) return false;
    if (!std::exchange(service.done, true)) service.done_at = ++clock_;
    return true;
  }
  void Undo(std::size_t step) {
    Service& service = steps_[step];
    if (std::exchange(service.undone, true) || !service.done) return;
    service.undone_at = ++clock_;
  }

  const Definition& definition_;
  const Play& play_;
  std::vector<Service> steps_;
  std::vector<std::size_t> late_;
  std::size_t clock_ = 0;
};

}  // namespace

std::string Run(const Definition& definition, const Play& play, std::size_t* writes) {
  constexpr std::size_t kWritesMax = 3000;
  Random random(play.seed);
  Participants participants(definition, play);
  std::uint64_t now_ms = 1'000'000;
  Instance written = Fold::Begin(definition, "1", "{}", now_ms);
  std::vector<Answer> answers;
  bool took_over = false;
  for (std::size_t count = 1; count <= kWritesMax; ++count) {
    Fold fold(definition, written, now_ms, random);
    if (std::exchange(took_over, false)) fold.Lose({});
    for (const Answer& answer : answers) fold.Take(answer);
    answers.clear();
    if (written.state() == Instance::STUCK) participants.Mend(written, fold);
    const std::vector<Order> orders = fold.Advance();
    if (writes != nullptr) *writes = count;
    if (written.ended_ms() != 0) return participants.Judge(written);
    const bool dies = count == play.dies_at || random.Chance(play.dies);
    if (!dies || play.asked) {
      for (const Order& order : orders) answers.push_back(participants.Ask(order));
    }
    if (dies) answers.clear();
    took_over = dies;
    if (answers.empty()) now_ms = dies ? now_ms + 1 : std::max(now_ms + 1, fold.DueMs());
  }
  return "it never ends";
}

Definition DefinitionOf(const std::vector<std::vector<std::size_t>>& after, std::size_t pivot) {
  std::string steps;
  for (std::size_t i = 0; i < after.size(); ++i) {
    std::string names;
    for (const std::size_t one : after[i]) {
      names += fmt::format(R"({}"s{}")", names.empty() ? "" : ",", one);
    }
    steps += fmt::format(
        R"({}{{"id":"s{}","http":{{"url":"http://127.0.0.1:1/"}},"after":[{}],{}}})",
        steps.empty() ? "" : ",", i, names,
        i == pivot ? R"("pivot":true)" : R"("compensate":{"http":{"url":"http://127.0.0.1:1/"}})");
  }
  auto parsed = ParseDefinition(fmt::format(R"({{"saga":"test","steps":[{}]}})", steps));
  COT_ASSERT(parsed.has_value());
  return std::move(*parsed);
}

std::string RunRandom(std::uint64_t seed) {
  Random random(seed);
  const std::size_t count = 2 + random.Below(6);
  const std::size_t pivot = random.Chance(0.3) ? random.Below(count) : SIZE_MAX;
  std::vector<std::vector<std::size_t>> after(count);
  Play play{.always = random.Chance(0.3),
            .undo_silently = random.Chance(0.3),
            .asked = random.Chance(0.5),
            .dies = random.Chance(0.7) ? random.Unit() * 0.3 : 0,
            .seed = seed};
  for (std::size_t i = 0; i < count; ++i) {
    for (std::size_t j = 0; j < i; ++j) {
      if (i == pivot || j == pivot || random.Chance(0.4)) after[i].push_back(j);
    }
    play.manners.push_back(static_cast<Manner>(random.Below(4)));
  }
  return Run(DefinitionOf(after, pivot), play);
}

}  // namespace coterie::saga::testing
