#include "service/saga/saga_store.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "clock/wall_interval.h"
#include "json/writer.h"
#include "service/commit/operations.h"
#include "service/saga/rows.h"
#include "txn/saga/template.h"

namespace coterie::node {

using runtime::Task;
using saga::Answer;
using saga::Fold;
using saga::Instance;

bool IsRefusal(ErrorCode code) {
  using enum ErrorCode;
  return code == kCancelled || code == kNotAnInteger || code == kOverflow || code == kTooLarge ||
         code == kEmptyKey || code == kTooManyOperations || code == kInvalidArgument;
}

Task<Status> SettleMoment(RangeTransaction* transaction) {
  // Nobody writes that key.
  const auto nothing = co_await transaction->Get(saga_rows::Instance(""));
  co_return nothing ? Ok() : Status(std::unexpected(nothing.error()));
}

/// What rows there are of a saga, and what they say.
struct SagaStore::Before {
  explicit Before(const Instance& instance)
      : coordinator(instance.coordinator()),
        due_ms(instance.due_ms()),
        ended_ms(instance.ended_ms()),
        stuck(instance.state() == Instance::STUCK),
        text(instance.SerializeAsString()) {}
  Before() = default;

  NodeId coordinator;
  std::uint64_t due_ms = 0;  // 0: there is no such row
  std::uint64_t ended_ms = 0;
  bool stuck = false;
  std::string text{};
};

std::uint64_t SagaStore::NowMs() const { return clock::MiddleMs(host_.world.DateNow()); }

Status SagaStore::Save(RangeTransaction& transaction, const Before& before, Instance& instance,
                       std::uint64_t due_ms) {
  const bool ended = instance.ended_ms() != 0;
  const NodeId coordinator(instance.coordinator());
  if (ended) due_ms = 0;
  const std::string& id = instance.id();
  if (before.due_ms != due_ms || before.coordinator != coordinator) {
    if (before.due_ms != 0) {
      COT_TRY(transaction.Remove(saga_rows::Due(before.coordinator, before.due_ms, id)));
    }
    if (!ended) COT_TRY(transaction.Put(saga_rows::Due(coordinator, due_ms, id), "1"));
  }
  if (before.ended_ms != instance.ended_ms()) {
    if (before.ended_ms != 0) COT_TRY(transaction.Remove(saga_rows::Ended(before.ended_ms, id)));
    if (ended) COT_TRY(transaction.Put(saga_rows::Ended(instance.ended_ms(), id), "1"));
  }
  const bool stuck = instance.state() == Instance::STUCK;
  if (stuck && !before.stuck) COT_TRY(transaction.Put(saga_rows::Stuck(id), "1"));
  if (!stuck && before.stuck) COT_TRY(transaction.Remove(saga_rows::Stuck(id)));
  instance.set_due_ms(due_ms);
  std::string text = instance.SerializeAsString();
  return text == before.text ? Ok() : transaction.Put(saga_rows::Instance(id), std::move(text));
}

Task<Result<std::optional<Instance>>> SagaStore::Load(RangeTransaction* transaction,
                                                      std::string id) {
  COT_CO_ASSIGN(const auto text, co_await transaction->Get(saga_rows::Instance(id)));
  if (!text) co_return std::nullopt;
  Instance instance;
  if (!instance.ParseFromString(*text)) co_return Fail(ErrorCode::kCorruptState, "saga " + id);
  co_return std::move(instance);
}

Task<Status> SagaStore::Run(Ranges::Body body, Instant deadline) {
  const auto done = co_await host_.ranges.Run(keyspace_, std::move(body), deadline);
  co_return done ? Ok() : Status(std::unexpected(done.error()));
}

Task<Status> SagaStore::DoChange(RangeTransaction* transaction, const SagaChange* change,
                                 SagaChanged* out) {
  using enum SagaChange::Hand;
  *out = {};
  COT_CO_ASSIGN(std::optional<Instance> found, co_await Load(transaction, change->id));
  if (!found && !change->fresh) {
    co_return Fail(ErrorCode::kNoSaga, fmt::format("'{:.64}'", change->id));
  }
  out->created = !found;
  const Before before = found ? Before(*found) : Before();
  if (!found) {
    COT_CO_ASSIGN(const auto newest, co_await Newest(transaction, change->fresh->definition));
    found = Fold::Begin(*newest, change->id, change->fresh->input, NowMs());
  }
  out->instance = std::move(*found);
  Instance& instance = out->instance;
  COT_CO_ASSIGN(out->definition,
                co_await DefinitionOf(transaction, instance.definition(), instance.version()));
  if (!out->created && change->fresh) co_return Ok();
  if (change->hand == kMine && instance.epoch() != change->epoch) co_return Ok();
  if (change->hand == kTake && instance.due_ms() != change->due_ms) co_return Ok();
  const std::uint64_t now_ms = NowMs();
  Fold fold(*out->definition, instance, now_ms, host_.world.random());
  if (change->edit) COT_CO_TRY(change->edit(fold));
  if (change->also) COT_CO_TRY(co_await change->also(*transaction));
  if (instance.ended_ms() != 0) co_return Ok();
  if (change->hand != kFind) fold.Lose(change->under_way);
  if (change->leave || (change->hand == kFind && fold.IsCalling())) {
    if (out->created) instance.set_coordinator(host_.self.value);
    const std::uint64_t due_ms = fold.IsCalling() ? before.due_ms : now_ms;
    co_return Save(*transaction, before, instance, due_ms);
  }
  if (change->hand != kMine) {
    instance.set_coordinator(host_.self.value);
    instance.set_epoch(instance.epoch() + 1);
  }
  COT_CO_TRY(co_await Advance(transaction, &fold, out));
  out->mine = instance.ended_ms() == 0;
  out->ended = !out->mine;
  out->stuck = instance.state() == Instance::STUCK && !before.stuck;
  if (out->ended && !instance.parent().empty()) {
    COT_CO_TRY(co_await TellParent(transaction, out));
  }
  // While calls are under way nobody needs to look: the row stays where it is. But no row comes
  // to a coordinator with a time that is long gone: it would not look there any more.
  const bool stays =
      before.due_ms != 0 && before.due_ms <= now_ms && before.coordinator == host_.self;
  out->next_ms = out->mine ? fold.DueMs() : 0;
  const std::uint64_t due_ms = !fold.IsCalling() ? out->next_ms : stays ? before.due_ms : now_ms;
  co_return Save(*transaction, before, instance, due_ms);
}

Task<Status> SagaStore::Advance(RangeTransaction* transaction, Fold* fold, SagaChanged* out) {
  for (bool again = true; again;) {
    again = false;
    const std::vector<saga::Order> orders = fold->Advance();
    for (const saga::Order& order : orders) {
      const saga::StepDefinition& step = out->definition->steps[order.attempt.step];
      const saga::Call& call = CallOf(step, order.attempt.undo);
      if (!order.probe && call.kind == saga::Call::Kind::kAppend) {
        saga::Step& at = *out->instance.mutable_steps(static_cast<int>(order.attempt.step));
        saga::Part* const part = order.attempt.undo ? at.mutable_undo() : at.mutable_act();
        host_.writers.Assign(call.to, host_.world.Now(), part);
      }
      if (order.probe || call.is_outside()) {
        out->orders.push_back(order);
        continue;
      }
      COT_CO_ASSIGN(const auto answer, co_await Obey(transaction, order, out));
      if (!answer) continue;
      fold->Take(*answer);
      again = true;
    }
  }
  co_return Ok();
}

Task<Result<std::optional<Answer>>> SagaStore::Obey(RangeTransaction* transaction,
                                                    saga::Order order, SagaChanged* out) {
  using Kind = saga::Call::Kind;
  const auto [place, undo, number] = order.attempt;
  const saga::StepDefinition& step = out->definition->steps[place];
  const saga::Call& call = CallOf(step, undo);
  Answer answer{.attempt = order.attempt};
  if (undo && call.kind == Kind::kSaga) {
    auto undone = co_await UndoChild(transaction, std::move(answer), out);
    co_return undone;
  }
  const auto lookup = [out](std::string_view name) {
    return ValueOf(out->instance, *out->definition, name);
  };
  Result<std::string> body = saga::FillJson(call.body.empty() ? "null" : call.body, lookup);
  if (!body) {
    answer.what = Answer::What::kRefused;
    answer.trouble = std::move(body.error().message);
    co_return std::move(answer);
  }
  if (call.kind == Kind::kKeys) {
    COT_CO_ASSIGN(Answer done,
                  co_await OperateOn(transaction, std::move(answer), std::move(*body)));
    co_return std::move(done);
  }
  if (call.kind == Kind::kSaga) {
    auto begun = co_await BeginChild(transaction, std::move(answer), std::move(*body), out);
    co_return begun;
  }
  saga::Task task;
  task.set_saga(out->instance.id());
  task.set_step(static_cast<std::uint32_t>(place));
  task.set_undo(undo);
  task.set_attempt(number);
  task.set_payload(std::move(*body));
  task.set_name(step.id);
  const std::string rest =
      fmt::format("{}/{}/{}{}", out->instance.id(), step.id, undo ? "u" : "d", number);
  COT_CO_TRY(transaction->Put(saga_rows::Task(call.to, NowMs(), rest), task.SerializeAsString()));
  co_return std::nullopt;
}

/// What they have done before one that is refused does not count.
Task<Result<Answer>> SagaStore::OperateOn(RangeTransaction* transaction, Answer answer,
                                          std::string operations) {
  const RangeTransaction::Savepoint mark = transaction->Mark();
  const json::Object request{{"operations", json::Value::Raw(std::move(operations))}};
  auto done = co_await RunStoredOperations(transaction, request.text());
  if (done) {
    transaction->Release(mark);
    answer.output = std::move(*done);
    co_return std::move(answer);
  }
  if (!IsRefusal(done.error().code)) co_return std::unexpected(std::move(done.error()));
  COT_CO_TRY(co_await transaction->RollBackTo(mark));
  transaction->Release(mark);
  answer.what = Answer::What::kRefused;
  answer.trouble = Describe(done.error());
  co_return std::move(answer);
}

namespace {
/// What a saga that has ended is to the one that it is a step of.
void TakeOutcome(const Instance& child, Answer& answer) {
  const bool completed = child.state() == Instance::COMPLETED;
  const bool wanted = completed != answer.attempt.undo;
  answer.what = wanted ? Answer::What::kDone : Answer::What::kRefused;
  if (!wanted) answer.trouble = completed ? "It was completed." : child.reason();
  if (wanted && completed) answer.output = child.steps(child.steps_size() - 1).output();
}
}  // namespace

Task<Result<std::optional<Answer>>> SagaStore::BeginChild(RangeTransaction* transaction,
                                                          Answer answer, std::string input,
                                                          SagaChanged* out) {
  const Instance& parent = out->instance;
  const saga::StepDefinition& step = out->definition->steps[answer.attempt.step];
  std::string id = parent.id() + ":" + step.id;
  COT_CO_ASSIGN(const auto found, co_await Load(transaction, id));
  if (found) {
    if (found->ended_ms() == 0) co_return std::nullopt;
    TakeOutcome(*found, answer);
    co_return std::move(answer);
  }
  COT_CO_ASSIGN(const std::uint32_t version, co_await NewestVersion(transaction, step.act.to));
  const bool deep = parent.depth() + 1 >= saga::Limits::kDepthMax;
  if (version == 0 || deep || input.size() > saga::Limits::kInputBytesMax) {
    answer.what = Answer::What::kRefused;
    answer.trouble =
        deep ? fmt::format("Sagas may be nested at most {} deep.", saga::Limits::kDepthMax)
        : version == 0
            ? fmt::format("There is no definition '{}'.", step.act.to)
            : fmt::format("The input exceeds the limit of {} bytes.", saga::Limits::kInputBytesMax);
    co_return std::move(answer);
  }
  COT_CO_ASSIGN(const auto definition, co_await DefinitionOf(transaction, step.act.to, version));
  const std::uint64_t now_ms = NowMs();
  Instance child = Fold::Begin(*definition, id, std::move(input), now_ms);
  child.set_parent(parent.id());
  child.set_parent_step(static_cast<std::uint32_t>(answer.attempt.step));
  child.set_depth(parent.depth() + 1);
  child.set_coordinator(host_.self.value);
  COT_CO_TRY(Save(*transaction, Before(), child, now_ms));
  out->others.push_back(std::move(id));
  co_return std::nullopt;
}

Task<Result<std::optional<Answer>>> SagaStore::UndoChild(RangeTransaction* transaction,
                                                         Answer answer, SagaChanged* out) {
  std::string id = out->instance.id() + ":" + out->definition->steps[answer.attempt.step].id;
  COT_CO_ASSIGN(auto child, co_await Load(transaction, id));
  if (!child) co_return std::move(answer);  // it never began
  COT_CO_ASSIGN(const auto definition,
                co_await DefinitionOf(transaction, child->definition(), child->version()));
  const Before before(*child);
  const std::uint64_t now_ms = NowMs();
  Fold fold(*definition, *child, now_ms, host_.world.random());
  if (Status reverted = fold.Revert("The saga that it is a step of is undone."); !reverted) {
    answer.what = Answer::What::kRefused;
    answer.trouble = std::move(reverted.error().message);
    co_return std::move(answer);
  }
  if (child->ended_ms() != 0) co_return std::move(answer);
  COT_CO_TRY(Save(*transaction, before, *child, fold.IsCalling() ? before.due_ms : now_ms));
  out->others.push_back(std::move(id));
  co_return std::nullopt;
}

Task<Status> SagaStore::TellParent(RangeTransaction* transaction, SagaChanged* out) {
  const Instance& child = out->instance;
  COT_CO_ASSIGN(auto parent, co_await Load(transaction, child.parent()));
  if (!parent || parent->ended_ms() != 0) co_return Ok();
  COT_CO_ASSIGN(const auto definition,
                co_await DefinitionOf(transaction, parent->definition(), parent->version()));
  const Before before(*parent);
  const saga::Step& step = parent->steps(static_cast<int>(child.parent_step()));
  const bool undo = step.undo().stage() != saga::Part::IDLE;
  const std::uint32_t number = undo ? step.undo().attempts() : step.act().attempts();
  Answer answer{.attempt = {child.parent_step(), undo, number}};
  TakeOutcome(child, answer);
  const std::uint64_t now_ms = NowMs();
  Fold fold(*definition, *parent, now_ms, host_.world.random());
  fold.Take(answer);
  COT_CO_TRY(Save(*transaction, before, *parent, fold.IsCalling() ? before.due_ms : now_ms));
  out->others.push_back(parent->id());
  co_return Ok();
}

}  // namespace coterie::node
