// What people, and the sagas that it is a step of, say to a saga.
#include <fmt/format.h>

#include <utility>

#include "json/writer.h"
#include "txn/saga/fold.h"

namespace coterie::saga {

namespace {
std::unexpected<Error> Not(std::string why) { return Fail(ErrorCode::kSagaState, std::move(why)); }
}  // namespace

Status Fold::Signal(std::string name, std::string value) {
  if (instance_.ended_ms() != 0) return Not("It has ended.");
  if (instance_.undoing()) return Not("It is being undone.");
  if (!IsName(name))
    return coterie::Fail(ErrorCode::kInvalidArgument,
                         "A signal name must have 1 to 64 letters, digits, '-', '_' and '.'.");
  if (!HasRoom(value.size()) || instance_.signals_size() >= static_cast<int>(Limits::kSignalsMax)) {
    return coterie::Fail(
        ErrorCode::kTooLarge,
        fmt::format("A signal may have {} bytes at most, and at most {} signals may be pending.",
                    Limits::kOutputBytesMax, Limits::kSignalsMax));
  }
  saga::Signal& signal = *instance_.add_signals();
  signal.set_name(std::move(name));
  signal.set_value(std::move(value));
  return Ok();
}

Status Fold::Cancel(std::string reason) {
  if (instance_.ended_ms() != 0) return Not("It has ended.");
  if (instance_.undoing()) return Ok();
  if (IsPastPivot()) return Not("It is past its pivot: `retry` or `skip` the step that blocks it.");
  if (instance_.reason().empty()) instance_.set_reason(std::move(reason));
  for (std::size_t i = 0; i < definition_.steps.size(); ++i) {
    Part& act = PartOf(i, false);
    if (act.stage() != Part::STUCK) continue;
    act.set_stage(Part::FAILED);
    instance_.mutable_steps(static_cast<int>(i))->set_perhaps(false);
    BeginUndo();
  }
  return Ok();
}

Status Fold::Revert(std::string reason) {
  if (instance_.state() == Instance::COMPENSATED) return Ok();
  if (instance_.state() != Instance::COMPLETED) return Cancel(std::move(reason));
  if (IsPastPivot()) return Not("It is past its pivot.");
  instance_.set_reason(std::move(reason));
  instance_.set_undoing(true);
  instance_.set_ended_ms(0);
  instance_.set_state(Instance::COMPENSATING);
  return Ok();
}

Status Fold::Retry(std::string_view name) {
  bool any = false;
  for (std::size_t i = 0; i < definition_.steps.size(); ++i) {
    if (!name.empty() && definition_.steps[i].id != name) continue;
    for (const bool undo : {false, true}) {
      Part& part = PartOf(i, undo);
      if (part.stage() != Part::STUCK && part.stage() != Part::WAITING) continue;
      part.set_stage(Part::WAITING);
      part.set_at_ms(now_ms_);
      part.set_forgiven(part.attempts());
      any = true;
    }
  }
  return any ? Ok() : Status(Not("No such step is stuck or waiting for a retry."));
}

Status Fold::Skip(std::string_view name, std::string output) {
  const std::size_t place = definition_.Find(name);
  if (place == definition_.steps.size()) {
    return coterie::Fail(ErrorCode::kInvalidArgument, fmt::format("no step '{:.64}'", name));
  }
  const bool undo = instance_.undoing();
  Part& part = PartOf(place, undo);
  const bool waits = part.stage() == Part::CALLING && !IsOutside(place, undo);
  if (part.stage() != Part::STUCK && part.stage() != Part::WAITING && !waits) {
    return Not("The step is neither stuck nor waiting.");
  }
  if (!HasRoom(output.size())) {
    return coterie::Fail(
        ErrorCode::kTooLarge,
        fmt::format("A step's output may have {} bytes at most, and a whole saga {}.",
                    Limits::kOutputBytesMax, Limits::kInstanceBytesMax));
  }
  part.set_stage(Part::SKIPPED);
  if (undo || output.empty()) return Ok();
  part.set_stage(Part::DONE);
  instance_.mutable_steps(static_cast<int>(place))->set_output(std::move(output));
  return Ok();
}

std::string KeyOf(std::string_view keyspace, std::string_view saga, std::string_view step,
                  bool undo) {
  return fmt::format("{}/{}/{}/{}", keyspace, saga, step, undo ? "undo" : "do");
}

std::optional<std::string> ValueOf(const Instance& instance, const Definition& definition,
                                   std::string_view name) {
  if (name == "input") return instance.input();
  if (name == "saga") {
    return json::Object{{"id", instance.id()}, {"name", instance.definition()}}.text();
  }
  const std::size_t step = definition.Find(name);
  if (step == definition.steps.size()) return std::nullopt;
  const std::string& output = instance.steps(static_cast<int>(step)).output();
  return output.empty() ? "null" : output;
}

std::string_view ToText(Instance::State state) {
  switch (state) {
    case Instance::RUNNING:
      return "running";
    case Instance::COMPLETED:
      return "completed";
    case Instance::COMPENSATING:
      return "compensating";
    case Instance::COMPENSATED:
      return "compensated";
    default:
      return "stuck";
  }
}

std::string_view ToText(Part::Stage stage) {
  switch (stage) {
    case Part::IDLE:
      return "idle";
    case Part::CALLING:
      return "calling";
    case Part::WAITING:
      return "waiting";
    case Part::DONE:
      return "done";
    case Part::FAILED:
      return "failed";
    case Part::SKIPPED:
      return "skipped";
    default:
      return "stuck";
  }
}

}  // namespace coterie::saga
