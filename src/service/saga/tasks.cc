// Steps that are done by workers, which ask for them. A task's key says until when nobody else gets
// it, and is its receipt: whoever has a key that is not there any more has lost the task.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "service/saga/on_reactor.h"
#include "service/saga/rows.h"

namespace coterie::node {

using runtime::Task;

namespace {

constexpr Duration kPoll = 200ms;
constexpr std::size_t kSeenMax = 500;  // tasks that others are taking, before it gives up
constexpr Duration kLockMax = std::chrono::hours(12);
constexpr std::size_t kQueuesMax = 1000;  // of which it is known where they begin
constexpr Duration kLookBackAgain = 60s;
// Rows may be written a little later than the time they name.
constexpr std::uint64_t kOverlapMs = 10'000;

std::unexpected<Error> Lost() {
  return Fail(ErrorCode::kSagaState,
              "The task was claimed by another worker, or is no longer needed.");
}

/// Whether its saga still waits for it.
Task<Result<bool>> IsWanted(RangeTransaction* transaction, const saga::Task* task) {
  COT_CO_ASSIGN(const auto text, co_await transaction->Get(saga_rows::Instance(task->saga())));
  saga::Instance instance;
  if (!text || !instance.ParseFromString(*text) ||
      task->step() >= static_cast<std::uint32_t>(instance.steps_size())) {
    co_return false;
  }
  const saga::Step& step = instance.steps(static_cast<int>(task->step()));
  const saga::Part& part = task->undo() ? step.undo() : step.act();
  co_return part.stage() == saga::Part::CALLING&& part.attempts() == task->attempt();
}

struct Taking {
  std::string queue;
  std::uint32_t max = 0;
  std::uint64_t now_ms = 0;
  std::uint64_t until_ms = 0;
  std::string from{};   // the key to begin at
  std::string first{};  // the first that is there; "": none
  std::vector<SagaCoordinator::Given> given{};
};
/// Locks what others have not, and leaves the rest to them: new tasks come all the time, and none
/// of them sends this one back.
Task<Status> DoTake(OpenTransaction* transaction, Taking* taking) {
  COT_CO_TRY(co_await SettleMoment(transaction));
  const std::string to = saga_rows::Task(taking->queue, taking->now_ms + 1, "");
  std::string from = taking->from;
  for (std::size_t seen = 0; taking->given.empty() && seen < kSeenMax;) {
    COT_CO_ASSIGN(const auto rows, co_await transaction->Scan(from, to, taking->max));
    if (rows.empty()) break;
    if (seen == 0) taking->first = rows.front().key();
    seen += rows.size();
    from = rows.back().key() + '\0';
    std::vector<std::string> keys;
    for (const txn::Item& row : rows) keys.push_back(row.key());
    COT_CO_ASSIGN(const auto locked,
                  co_await transaction->Lock(std::move(keys), txn::LockMode::kExclusive,
                                             txn::IfLocked::kSkip));
    for (const txn::LockedKey& one : locked) {
      const std::string& key = one.key;
      const auto& value = one.value;
      if (!value) continue;  // somebody else has taken it since
      COT_CO_TRY(transaction->Remove(key));
      SagaCoordinator::Given given;
      if (!given.task.ParseFromString(*value)) continue;
      COT_CO_ASSIGN(const bool wanted, co_await IsWanted(transaction, &given.task));
      if (!wanted) continue;
      given.receipt = saga_rows::At(saga_rows::ReceiptOf(key), taking->until_ms);
      COT_CO_TRY(transaction->Put(saga_rows::TaskOf(given.receipt), *value));
      taking->given.push_back(std::move(given));
    }
  }
  co_return co_await transaction->Commit();
}

Task<Status> DoRenew(RangeTransaction* transaction, const std::string* receipt,
                     const std::string* renewed) {
  COT_CO_ASSIGN(const auto task, co_await transaction->Get(saga_rows::TaskOf(*receipt)));
  if (!task) co_return Lost();
  COT_CO_TRY(transaction->Remove(saga_rows::TaskOf(*receipt)));
  co_return transaction->Put(saga_rows::TaskOf(*renewed), *task);
}

Task<Status> DoFind(RangeTransaction* transaction, const std::string* receipt, saga::Task* out) {
  COT_CO_ASSIGN(const auto text, co_await transaction->Get(saga_rows::TaskOf(*receipt)));
  if (!text || !out->ParseFromString(*text)) co_return Lost();
  co_return Ok();
}

/// Nobody else has settled it, or was given it.
Task<Status> DoRemove(RangeTransaction* transaction, const std::string* receipt) {
  COT_CO_ASSIGN(const auto task, co_await transaction->Get(saga_rows::TaskOf(*receipt)));
  if (!task) co_return Lost();
  co_return transaction->Remove(saga_rows::TaskOf(*receipt));
}

Result<std::uint64_t> LockedUntil(Duration lock, std::uint64_t now_ms) {
  if (lock < 100ms || lock > kLockMax) {
    return Fail(ErrorCode::kInvalidArgument, "A task lock must last from 100 ms to 12 hours.");
  }
  return now_ms + static_cast<std::uint64_t>(
                      std::chrono::duration_cast<std::chrono::milliseconds>(lock).count());
}

}  // namespace

Task<Result<std::vector<SagaCoordinator::Given>>> SagaCoordinator::TakeTasks(
    std::string queue, std::size_t max, Duration lock, Instant until, Instant deadline) {
  if (!saga::IsName(queue))
    co_return Fail(ErrorCode::kInvalidArgument,
                   "A queue name must have 1 to 64 letters, digits, '-', '_' and '.'.");
  if (!share().Owns(queue)) {
    auto take = [queue, max, lock, until, deadline](SagaCoordinator& owner) {
      return owner.TakeTasks(queue, max, lock, until, deadline);
    };
    co_return co_await AskReactor<std::vector<Given>>(share().OwnerOf(queue), deadline,
                                                      std::move(take));
  }
  runtime::World& world = host_.store.world;
  for (;;) {
    const std::uint64_t now_ms = store_.NowMs();
    COT_CO_ASSIGN(const std::uint64_t until_ms, LockedUntil(lock, now_ms));
    const auto known = queue_begins_.find(queue);
    const bool knows = known != queue_begins_.end() && world.Now() < known->second.until;
    Taking taking{.queue = queue,
                  .max = static_cast<std::uint32_t>(std::clamp<std::size_t>(max, 1, kGivenMax)),
                  .now_ms = now_ms,
                  .until_ms = until_ms,
                  .from = knows ? known->second.key : saga_rows::Task(queue, 0, "")};
    COT_CO_ASSIGN(const auto transaction, store_.Begin(deadline));
    const Status taken = co_await DoTake(transaction.get(), &taking);
    if (!taken && taken.error().code != ErrorCode::kContended) {
      co_return std::unexpected(taken.error());
    }
    if (taken) {
      // Tasks that are done can be read for ten minutes more: the next scan begins behind them.
      if (queue_begins_.size() >= kQueuesMax) queue_begins_.clear();
      QueueBegin& begin = queue_begins_[queue];
      begin.key = saga_rows::Task(queue, now_ms - kOverlapMs, "");
      if (!taking.first.empty()) begin.key = std::min(begin.key, taking.first);
      if (!knows) begin.until = world.Now() + kLookBackAgain;
    } else {
      taking.given.clear();
    }
    for (Given& one : taking.given) {
      one.key = saga::KeyOf(store_.keyspace(), one.task.saga(), one.task.name(), one.task.undo());
    }
    if (!taking.given.empty() || world.Now() + kPoll >= until) co_return std::move(taking.given);
    co_await runtime::Sleep(world.executor(), kPoll);
  }
}

Task<Status> SagaCoordinator::SettleTask(std::string receipt, saga::Answer answer,
                                         Instant deadline) {
  if (!share().Owns(receipt)) {  // any reactor can find out which saga it belongs to
    auto settle = [receipt, answer, deadline](SagaCoordinator& there) {
      return there.SettleTask(receipt, answer, deadline);
    };
    co_return co_await AskReactor<void>(share().OwnerOf(receipt), deadline, std::move(settle));
  }
  saga::Task task;
  const auto find = [&](RangeTransaction& t) { return DoFind(&t, &receipt, &task); };
  COT_CO_TRY(co_await store_.Run(find, deadline));
  answer.attempt = {task.step(), task.undo(), task.attempt()};
  const auto edit = [answer](saga::Fold& fold) -> Status {
    if (!fold.IsAwaited(answer.attempt)) return Lost();
    fold.Take(answer);
    return Ok();
  };
  const auto also = [receipt](RangeTransaction& t) { return DoRemove(&t, &receipt); };
  const auto told = co_await Tell(task.saga(), edit, deadline, also);
  co_return told ? Ok() : Status(std::unexpected(told.error()));
}

Task<Result<std::string>> SagaCoordinator::RenewTask(std::string receipt, Duration lock,
                                                     Instant deadline) {
  COT_CO_ASSIGN(const std::uint64_t until_ms, LockedUntil(lock, store_.NowMs()));
  std::string renewed = saga_rows::At(receipt, until_ms);
  if (renewed.empty()) co_return Lost();
  const auto body = [&](RangeTransaction& t) { return DoRenew(&t, &receipt, &renewed); };
  COT_CO_TRY(co_await store_.Run(body, deadline));
  co_return renewed;
}

}  // namespace coterie::node
