#include "txn/saga/fold.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "txn/saga/mutants.h"

namespace coterie::saga {

namespace {
constexpr std::uint64_t kDayMs = 24ull * 3600 * 1000;

std::uint64_t MsOf(Duration time) {
  return static_cast<std::uint64_t>(std::chrono::ceil<std::chrono::milliseconds>(time).count());
}
}  // namespace

const Call& CallOf(const StepDefinition& step, bool undo) {
  // A saga knows how to undo itself.
  const bool itself = step.undo.kind == Call::Kind::kNone && step.act.kind == Call::Kind::kSaga;
  return undo && !itself ? step.undo : step.act;
}

Instance Fold::Begin(const Definition& definition, std::string id, std::string input,
                     std::uint64_t now_ms) {
  Instance instance;
  instance.set_id(std::move(id));
  instance.set_definition(definition.name);
  instance.set_version(definition.version);
  instance.set_input(std::move(input));
  instance.set_begun_ms(now_ms);
  if (definition.deadline > Duration::zero()) {
    instance.set_deadline_ms(now_ms + MsOf(definition.deadline));
  }
  for (std::size_t i = 0; i < definition.steps.size(); ++i) instance.add_steps();
  return instance;
}

Part& Fold::PartOf(std::size_t step, bool undo) {
  Step& one = *instance_.mutable_steps(static_cast<int>(step));
  return undo ? *one.mutable_undo() : *one.mutable_act();
}
const Part& Fold::PartOf(std::size_t step, bool undo) const {
  const Step& one = instance_.steps(static_cast<int>(step));
  return undo ? one.undo() : one.act();
}

bool Fold::IsPast(std::size_t step) const {
  const Part::Stage stage = PartOf(step, false).stage();
  return stage == Part::DONE || stage == Part::SKIPPED;
}

bool Fold::IsPastPivot() const {
  if (COT_SAGA_MUTANT(kUndoesPivots)) return false;
  for (std::size_t i = 0; i < definition_.steps.size(); ++i) {
    if (definition_.steps[i].pivot && IsPast(i)) return true;
  }
  return false;
}

/// Nobody may undo anything before it is known whether it has happened.
bool Fold::IsPivotInDoubt() const {
  for (std::size_t i = 0; i < definition_.steps.size(); ++i) {
    const Part::Stage stage = PartOf(i, false).stage();
    const bool perhaps = instance_.steps(static_cast<int>(i)).perhaps();
    const bool open =
        stage == Part::CALLING || stage == Part::STUCK || (perhaps && stage == Part::WAITING);
    if (definition_.steps[i].pivot && open) return true;
  }
  return false;
}

bool Fold::IsSettled(std::size_t step) const {
  const Part::Stage undo = PartOf(step, true).stage();
  if (undo == Part::DONE || undo == Part::SKIPPED) return true;
  const Part::Stage act = PartOf(step, false).stage();
  const bool perhaps = instance_.steps(static_cast<int>(step)).perhaps();
  return act == Part::IDLE || act == Part::SKIPPED || (act == Part::FAILED && !perhaps);
}

bool Fold::IsOutside(std::size_t step, bool undo) const {
  const bool probes = !undo && instance_.steps(static_cast<int>(step)).probing();
  return probes || CallOf(definition_.steps[step], undo).is_outside();
}

/// Where there is no way back, more is tried before somebody is called.
std::uint32_t Fold::AttemptsMax(std::size_t step, bool undo) const {
  const StepDefinition& one = definition_.steps[step];
  const bool no_way_back = undo || one.pivot || IsPastPivot();
  return no_way_back ? std::max(one.retry.max_attempts, Limits::kUndoAttempts)
                     : one.retry.max_attempts;
}

void Fold::TryAgain(const Answer& answer) {
  const auto [step, undo, number] = answer.attempt;
  Part& part = PartOf(step, undo);
  const std::uint32_t counted = number - part.forgiven();
  if (counted >= AttemptsMax(step, undo)) {
    part.set_stage(undo ? Part::STUCK : Part::FAILED);
    return;
  }
  const Duration pause = resilience::BackoffAfter(definition_.steps[step].retry, counted, random_);
  part.set_stage(Part::WAITING);
  part.set_at_ms(std::max(now_ms_ + MsOf(pause), answer.again_ms));
}

bool Fold::IsAwaited(const Attempt& attempt) const {
  if (attempt.step >= definition_.steps.size()) return false;
  const Part& part = PartOf(attempt.step, attempt.undo);
  return part.stage() == Part::CALLING && part.attempts() == attempt.number;
}

bool Fold::HasRoom(std::size_t bytes) const {
  return bytes <= Limits::kOutputBytesMax &&
         instance_.ByteSizeLong() + bytes <= Limits::kInstanceBytesMax;
}

/// What there is no room for is not there for later steps, and those that name it fail.
void Fold::Keep(Step& step, const std::string& output) {
  if (HasRoom(output.size())) {
    step.set_output(output);
  } else {
    step.mutable_act()->set_trouble("Its output is not kept: it is too large.");
  }
}

void Fold::TakeProbe(const Answer& answer, Step& step) {
  Part& act = *step.mutable_act();
  if (answer.what == Answer::What::kDone) {
    step.set_probing(false);
    Keep(step, answer.output);
    act.set_stage(Part::DONE);
  } else if (answer.what == Answer::What::kRefused) {
    step.set_probing(false);  // it may still come about, if it was only late
    TryAgain(answer);
  } else {
    TryAgain(answer);
  }
}

void Fold::Take(const Answer& answer) {
  const auto [place, undo, number] = answer.attempt;
  if (!IsAwaited(answer.attempt)) return;
  Step& step = *instance_.mutable_steps(static_cast<int>(place));
  Part& part = PartOf(place, undo);
  part.set_trouble(answer.trouble);
  if (answer.what == Answer::What::kNotSent) {
    part.set_attempts(number - 1);
    part.set_stage(Part::WAITING);
    part.set_at_ms(std::max(now_ms_, answer.again_ms));
    if (answer.producer != 0) {
      part.set_producer(answer.producer);
      part.set_partitions(answer.partitions);
    }
    return;
  }
  if (step.probing() && !undo) return TakeProbe(answer, step);
  switch (answer.what) {
    case Answer::What::kDone:
      part.set_stage(Part::DONE);
      if (!undo) Keep(step, answer.output);
      return;
    case Answer::What::kRefused:
      part.set_stage(undo ? Part::STUCK : Part::FAILED);
      return;
    case Answer::What::kUnknown:
      if (!undo) {
        const OnUnknown unknown = definition_.steps[place].unknown;
        step.set_perhaps(!COT_SAGA_MUTANT(kForgetsDoubt));
        step.set_probing(unknown == OnUnknown::kProbe);
        if (unknown == OnUnknown::kCompensate) {
          part.set_stage(Part::FAILED);
          return;
        }
      }
      return TryAgain(answer);
    default:
      return TryAgain(answer);
  }
}

void Fold::Lose(const std::set<Attempt>& under_way) {
  if (COT_SAGA_MUTANT(kLosesCalls)) return;
  for (std::size_t i = 0; i < definition_.steps.size(); ++i) {
    for (const bool undo : {false, true}) {
      const Part& part = PartOf(i, undo);
      const Attempt attempt{i, undo, part.attempts()};
      if (part.stage() != Part::CALLING || !IsOutside(i, undo)) continue;
      if (under_way.contains(attempt)) continue;
      Take({.attempt = attempt,
            .what = Answer::What::kUnknown,
            .trouble = "The node that made the call did not hear its answer."});
    }
  }
}

void Fold::Give(std::size_t step, bool undo) {
  Part& part = PartOf(step, undo);
  part.set_attempts(part.attempts() + 1);
  part.set_stage(Part::CALLING);
  part.set_at_ms(now_ms_);
  const Call::Kind kind = CallOf(definition_.steps[step], undo).kind;
  if (kind == Call::Kind::kWait || kind == Call::Kind::kSignal) return;
  const bool probe = !undo && instance_.steps(static_cast<int>(step)).probing();
  orders_.push_back({.attempt = {step, undo, part.attempts()}, .probe = probe});
}

void Fold::BeginUndo() {
  instance_.set_undoing(true);
  instance_.clear_signals();
}

/// What ends without anybody answering: by time, or by a signal.
bool Fold::Await(std::size_t place, bool undo) {
  Part& part = PartOf(place, undo);
  if (part.stage() != Part::CALLING || IsOutside(place, undo)) return false;
  const StepDefinition& definition = definition_.steps[place];
  const Call& call = CallOf(definition, undo);
  const Attempt attempt{place, undo, part.attempts()};
  if (call.kind == Call::Kind::kWait && now_ms_ >= part.at_ms() + MsOf(call.wait)) {
    Take({.attempt = attempt, .output = "null"});
    return true;
  }
  for (int i = 0; call.kind == Call::Kind::kSignal && i < instance_.signals_size(); ++i) {
    if (instance_.signals(i).name() != call.to) continue;
    Take({.attempt = attempt, .output = instance_.signals(i).value()});
    instance_.mutable_signals()->DeleteSubrange(i, 1);
    return true;
  }
  const bool over =
      definition.timeout > Duration::zero() && now_ms_ >= part.at_ms() + MsOf(definition.timeout);
  if (!over) return false;
  const bool nothing = call.kind == Call::Kind::kSignal;
  Take({.attempt = attempt,
        .what = nothing ? Answer::What::kRefused : Answer::What::kUnknown,
        .trouble = "It was not done in time."});
  return true;
}

/// A step that has failed for good has the saga undone, or somebody must look.
bool Fold::Fail(std::size_t place) {
  Part& act = PartOf(place, false);
  if (act.stage() != Part::FAILED || instance_.undoing()) return false;
  const bool perhaps = instance_.steps(static_cast<int>(place)).perhaps();
  if (IsPastPivot() || (definition_.steps[place].pivot && perhaps)) {
    act.set_stage(Part::STUCK);
    return true;
  }
  instance_.set_reason(fmt::format("{}: {}", definition_.steps[place].id, act.trouble()));
  BeginUndo();
  return true;
}

bool Fold::Forward(std::size_t place) {
  const Part& act = PartOf(place, false);
  const bool early = COT_SAGA_MUTANT(kBeginsEarly);
  const bool may_begin =
      early || std::ranges::all_of(definition_.steps[place].after,
                                   [this](std::size_t before) { return IsPast(before); });
  const bool due = act.stage() == Part::WAITING && act.at_ms() <= now_ms_;
  if (!due && !(act.stage() == Part::IDLE && may_begin)) return false;
  Give(place, false);
  return true;
}

bool Fold::Backward(std::size_t place) {
  Step& step = *instance_.mutable_steps(static_cast<int>(place));
  Part& act = *step.mutable_act();
  if (act.stage() == Part::WAITING || act.stage() == Part::STUCK) {
    act.set_stage(Part::FAILED);
    return true;
  }
  if (act.stage() == Part::CALLING) {
    if (IsOutside(place, false)) return false;  // its answer says whether there is anything to undo
    const Call::Kind kind = definition_.steps[place].act.kind;
    step.set_perhaps(step.perhaps() || kind == Call::Kind::kTask || kind == Call::Kind::kSaga);
    act.set_stage(Part::FAILED);
    return true;
  }
  if (IsSettled(place)) return false;
  Part& undo = *step.mutable_undo();
  if (undo.stage() == Part::WAITING && undo.at_ms() <= now_ms_) {
    Give(place, true);
    return true;
  }
  if (undo.stage() != Part::IDLE) return false;
  for (std::size_t i = 0; i < definition_.steps.size(); ++i) {
    const bool later = (definition_.steps[i].before_it >> place & 1) != 0;
    if (later && !IsSettled(i) && !COT_SAGA_MUTANT(kUndoesInOrder)) return false;
  }
  if (CallOf(definition_.steps[place], true).kind == Call::Kind::kNone) {
    undo.set_stage(Part::SKIPPED);
  } else {
    Give(place, true);
  }
  return true;
}

void Fold::Conclude() {
  bool over = true;
  bool stuck = false;
  for (std::size_t i = 0; i < definition_.steps.size(); ++i) {
    over = over && (instance_.undoing() ? IsSettled(i) : IsPast(i));
    stuck =
        stuck || PartOf(i, false).stage() == Part::STUCK || PartOf(i, true).stage() == Part::STUCK;
  }
  const bool undoing = instance_.undoing();
  if (over) {
    instance_.set_state(undoing ? Instance::COMPENSATED : Instance::COMPLETED);
    instance_.set_ended_ms(std::max<std::uint64_t>(now_ms_, 1));
    instance_.clear_signals();
  } else {
    instance_.set_state(stuck     ? Instance::STUCK
                        : undoing ? Instance::COMPENSATING
                                  : Instance::RUNNING);
  }
}

std::vector<Order> Fold::Advance() {
  orders_.clear();
  if (instance_.ended_ms() != 0) return {};
  if (!instance_.undoing() && IsPastPivot()) {
    instance_.clear_reason();  // it was to be undone, and was not in time
  } else if (!instance_.undoing() && instance_.reason().empty() && instance_.deadline_ms() != 0 &&
             now_ms_ >= instance_.deadline_ms()) {
    instance_.set_reason("Its deadline has passed.");
  }
  const std::size_t steps = definition_.steps.size();
  for (bool changed = true; changed;) {
    changed = false;
    for (std::size_t i = 0; i < steps; ++i) changed |= Await(i, false) || Await(i, true);
    for (std::size_t i = 0; i < steps; ++i) changed |= Fail(i);
    const bool wanted = !instance_.undoing() && !instance_.reason().empty();
    if (wanted && !IsPastPivot() && !IsPivotInDoubt()) BeginUndo();
    // Nothing is begun before it is known that nothing has failed.
    for (std::size_t i = 0; i < steps && !changed; ++i) {
      changed = instance_.undoing() ? Backward(i) : Forward(i);
    }
  }
  Conclude();
  return std::move(orders_);
}

bool Fold::IsCalling() const {
  for (std::size_t i = 0; i < definition_.steps.size(); ++i) {
    for (const bool undo : {false, true}) {
      if (PartOf(i, undo).stage() == Part::CALLING && IsOutside(i, undo)) return true;
    }
  }
  return false;
}

std::uint64_t Fold::DueMs() const {
  std::uint64_t due = now_ms_ + kDayMs;
  const bool may_be_undone = !instance_.undoing() && instance_.reason().empty() && !IsPastPivot();
  if (may_be_undone && instance_.deadline_ms() != 0) due = std::min(due, instance_.deadline_ms());
  for (std::size_t i = 0; i < definition_.steps.size(); ++i) {
    for (const bool undo : {false, true}) {
      const Part& part = PartOf(i, undo);
      if (part.stage() == Part::WAITING) due = std::min(due, part.at_ms());
      if (part.stage() != Part::CALLING || IsOutside(i, undo)) continue;
      const Call& call = CallOf(definition_.steps[i], undo);
      const Duration timeout = definition_.steps[i].timeout;
      if (call.kind == Call::Kind::kWait) due = std::min(due, part.at_ms() + MsOf(call.wait));
      if (timeout > Duration::zero()) due = std::min(due, part.at_ms() + MsOf(timeout));
    }
  }
  return due;
}

}  // namespace coterie::saga
