#include "service/saga/saga_coordinator.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "resilience/backoff.h"
#include "service/saga/on_reactor.h"
#include "service/saga/rows.h"
#include "service/saga/saga_run.h"
#include "txn/saga/template.h"

namespace coterie::node {

using runtime::Task;
using saga::Fold;
using saga::Instance;

namespace {
constexpr Duration kWriteWithin = 5s;
// Sagas whose state is in doubt are collected for so long, and then looked at together.
constexpr Duration kLookDelay = 200ms;
// What waits for longer than that is let go of, and taken up again in time.
constexpr Duration kStay = 2s;
// While calls are under way others may tell the saga something that this node does not hear of.
constexpr Duration kReadAgain = 2s;
constexpr Duration kPoll = 200ms;
// Of a page of a list, whose sagas may be large, and those of one state far apart.
constexpr std::size_t kRowsMax = 1000;
constexpr std::size_t kBytesMax = 8u << 20;
}  // namespace

SagaCoordinator::SagaCoordinator(Host host, std::string keyspace, ShardId first_shard, Load load)
    : host_(host),
      store_(host.store, std::move(keyspace)),
      first_shard_(first_shard),
      load_(std::move(load)),
      steps_(WorkCounter(host.store.world, host.reactors.index(), "saga")),
      look_(host.store.world.executor()) {}

SagaCoordinator::~SagaCoordinator() {
  scope_.Cancel();
  *load_ -= counted_;
}

void SagaCoordinator::UpdateLoad() {
  const std::size_t count = runs_.size() + beginning_.size();
  *load_ += count - std::exchange(counted_, count);  // wraps around if there are fewer
}

Instant SagaCoordinator::InstantOf(std::uint64_t ms) const {
  const std::uint64_t now_ms = store_.NowMs();
  const Instant now = host_.store.world.Now();
  return ms <= now_ms ? now : now + std::chrono::milliseconds(ms - now_ms);
}

void SagaCoordinator::LookAt(Instant at) {
  if (share().index != 0) {
    PostToReactor(0, [at](SagaCoordinator& first) { first.LookAt(at); });
    return;
  }
  if (at >= look_at_) return;
  look_at_ = at;
  look_.NotifyAll();
}

void SagaCoordinator::LookAgain() {
  if (share().index != 0) {
    PostToReactor(0, [](SagaCoordinator& first) { first.LookAgain(); });
    return;
  }
  again_ = true;
  LookAt(host_.store.world.Now() + kLookDelay);
}

void SagaCoordinator::Count(const SagaChanged& changed) {
  runtime::World& world = host_.store.world;
  const Instance& instance = changed.instance;
  steps_.Add();
  if (changed.ended) {
    world.metrics().counter(Metric::kSagasEnded, {ToText(instance.state())}).Add();
  }
  if (!changed.stuck) return;
  world.metrics().counter(Metric::kSagasStuck).Add();
  world.log().Warn("saga", "a saga in {} is stuck; `coterie saga list` names it",
                   store_.keyspace());
}

void SagaCoordinator::Follow(SagaChanged changed) {
  Count(changed);
  const std::vector<std::string> others = std::exchange(changed.others, {});
  if (changed.mine) Work(std::move(changed));
  Wake(others);
}

void SagaCoordinator::Wake(const std::vector<std::string>& ids) {
  for (const std::string& id : ids) {
    const auto found = runs_.find(id);
    if (!share().Owns(id)) {
      PostToReactor(share().OwnerOf(id), [id](SagaCoordinator& owner) { owner.Wake({id}); });
    } else if (found != runs_.end()) {
      found->second->Nudge();
    } else {
      scope_.Spawn(WakeUp(id));
    }
  }
}

Task<void> SagaCoordinator::WakeUp(std::string id) {
  if (!HasRoom()) {
    LookAgain();  // its row says that it is due
    co_return;
  }
  const Beginning here(*this, id);
  auto changed = co_await store_.Change({.id = id}, host_.store.world.Now() + kWriteWithin);
  if (!changed) {
    LookAgain();
    co_return;
  }
  Follow(std::move(*changed));
}

void SagaCoordinator::Work(SagaChanged changed) {
  const std::string id = changed.instance.id();
  const auto run = std::make_shared<Run>(host_.store.world, std::move(changed));
  runs_[id] = run;
  UpdateLoad();
  scope_.Spawn(Drive(run));
}

Task<void> SagaCoordinator::Drive(std::shared_ptr<Run> run) {
  for (bool on = true; on;) on = co_await GoOn(run.get());
  run->End();
  const auto found = runs_.find(run->now.instance.id());
  if (found != runs_.end() && found->second == run) runs_.erase(found);
  UpdateLoad();
}

Task<void> SagaCoordinator::Call(Run* run, saga::Order order) {
  const SagaChanged& now = run->now;
  saga::Answer answer =
      co_await AskOutside(host_.callers, store_.keyspace(), now.instance, *now.definition, order);
  run->under_way.erase(order.attempt);
  run->answers.push_back(std::move(answer));
  run->changed.NotifyAll();
}

/// Obeys its orders, waits for something to happen, and writes down what follows. False: it is
/// over, or not this node's any more, or nothing happens for a while.
Task<bool> SagaCoordinator::GoOn(Run* run) {
  runtime::World& world = host_.store.world;
  for (const saga::Order& order : std::exchange(run->now.orders, {})) {
    run->under_way.insert(order.attempt);
    run->calls.Spawn(Call(run, order));
  }
  if (!run->now.mine) co_return false;
  const Instant due = InstantOf(run->now.next_ms);
  while (run->answers.empty() && !run->nudged && world.Now() < due) {
    const bool calling = !run->under_way.empty();
    if (!calling && due - world.Now() > kStay) {
      LookAt(due);
      co_return false;
    }
    const Instant until = calling ? std::min(due, world.Now() + kReadAgain) : due;
    const bool notified = co_await run->changed.WaitUntil(until);
    if (!notified) break;
  }
  run->nudged = false;
  const std::vector<saga::Answer> answers = std::exchange(run->answers, {});
  SagaChange change{.id = run->now.instance.id(),
                    .edit =
                        [&answers](Fold& fold) {
                          for (const saga::Answer& answer : answers) fold.Take(answer);
                          return Ok();
                        },
                    .hand = SagaChange::Hand::kMine,
                    .epoch = run->now.instance.epoch(),
                    .under_way = run->under_way};
  auto changed = co_await store_.Change(std::move(change), world.Now() + kWriteWithin);
  if (!changed) {
    const ErrorCode code = changed.error().code;
    if (code == ErrorCode::kNoSaga || code == ErrorCode::kNoKeyspace) co_return false;
    // If it has been written after all, these are late, and what followed was asked of nobody.
    run->answers.insert(run->answers.begin(), answers.begin(), answers.end());
    run->nudged = true;
    co_await runtime::Sleep(world.executor(), run->backoff.Next());
    co_return true;
  }
  run->backoff.Reset();
  Count(*changed);
  const std::vector<std::string> others = std::exchange(changed->others, {});
  run->now = std::move(*changed);
  run->changed.NotifyAll();
  Wake(others);
  co_return true;
}

Task<Result<SagaChanged>> SagaCoordinator::Begin(std::string name, std::string id,
                                                 std::string input, Instant deadline) {
  if (!saga::IsName(id)) {
    co_return Fail(ErrorCode::kInvalidArgument,
                   "An id has 1 to 64 letters, digits, '-', '_' and '.'.");
  }
  if (input.size() > saga::Limits::kInputBytesMax) {
    co_return Fail(ErrorCode::kTooLarge,
                   fmt::format("An input has {} bytes at most.", saga::Limits::kInputBytesMax));
  }
  if (!share().Owns(id)) {
    auto begin = [name, id, input, deadline](SagaCoordinator& owner) {
      return owner.Begin(name, id, input, deadline);
    };
    co_return co_await AskReactor<SagaChanged>(share().OwnerOf(id), deadline, std::move(begin));
  }
  const Beginning here(*this, id);
  const bool room = HasRoom();
  SagaChange change{.id = id, .fresh = SagaChange::Fresh{name, input}, .leave = !room};
  auto begun = co_await store_.Change(std::move(change), deadline);
  if (!begun) {
    if (begun.error().code != ErrorCode::kNoSaga) LookAgain();  // it may be there
    co_return std::unexpected(std::move(begun.error()));
  }
  if (!begun->created) {
    const Instance& there = begun->instance;
    if (there.definition() == name && there.input() == input) co_return std::move(*begun);
    co_return Fail(ErrorCode::kSagaExists, std::move(id));
  }
  if (!room) LookAgain();
  Follow(*begun);
  co_return std::move(*begun);
}

Task<Result<SagaChanged>> SagaCoordinator::Find(std::string id, Instant until, Instant deadline) {
  if (!share().Owns(id)) {
    auto find = [id, until, deadline](SagaCoordinator& owner) {
      return owner.Find(id, until, deadline);
    };
    co_return co_await AskReactor<SagaChanged>(share().OwnerOf(id), deadline, std::move(find));
  }
  runtime::World& world = host_.store.world;
  for (;;) {
    const auto found = runs_.find(id);
    const std::shared_ptr<Run> run = found == runs_.end() ? nullptr : found->second;
    while (run != nullptr && !run->over && world.Now() < until) {
      (void)co_await run->changed.WaitUntil(until);
    }
    COT_CO_ASSIGN(SagaChanged now, co_await store_.Find(id, deadline));
    if (now.instance.ended_ms() != 0 || world.Now() >= until) co_return std::move(now);
    co_await runtime::SleepUntil(world.executor(), std::min(until, world.Now() + kPoll));
  }
}

Task<Result<SagaChanged>> SagaCoordinator::Tell(
    std::string id, Edit edit, Instant deadline,
    std::function<Task<Status>(RangeTransaction&)> also) {
  if (!share().Owns(id)) {
    auto tell = [id, edit, deadline, also](SagaCoordinator& owner) {
      return owner.Tell(id, edit, deadline, also);
    };
    co_return co_await AskReactor<SagaChanged>(share().OwnerOf(id), deadline, std::move(tell));
  }
  const Beginning here(*this, id);
  const bool known = runs_.contains(id);
  SagaChange change{
      .id = id, .edit = std::move(edit), .also = std::move(also), .leave = known || !HasRoom()};
  auto told = co_await store_.Change(std::move(change), deadline);
  if (!told) co_return told;
  const auto run = runs_.find(id);
  if (run != runs_.end()) run->second->Nudge();
  // It may have been let go of meanwhile, or there was no room.
  if (run == runs_.end() && !told->mine && told->instance.ended_ms() == 0) LookAgain();
  Follow(*told);
  co_return told;
}

namespace {
struct Listing {
  std::string from;
  std::string to;
  bool loads = false;  // rows are names only
  std::vector<Instance> sagas{};
  std::string last{};  // key; "": that was all
};
Task<Status> ListSome(RangeTransaction* transaction, Listing* out, std::string_view state,
                      std::size_t max) {
  out->sagas.clear();
  out->last.clear();
  COT_CO_TRY(co_await SettleMoment(transaction));
  std::size_t rows = 0, bytes = 0;
  txn::ScanPart part{.begin = out->from, .end = out->to, .limit = static_cast<std::uint32_t>(max)};
  while (rows < kRowsMax && bytes < kBytesMax) {
    COT_CO_ASSIGN(txn::ScanPage page, co_await transaction->ScanSome(part));
    for (const txn::Item& item : page.items) {
      std::string text = item.value();
      if (out->loads) {
        const std::string id = item.key().substr(saga_rows::Stuck("").size());
        COT_CO_ASSIGN(const auto row, co_await transaction->Get(saga_rows::Instance(id)));
        text = row.value_or("");
      }
      ++rows;
      bytes += text.size();
      out->last = item.key();
      Instance instance;
      if (!instance.ParseFromString(text)) continue;
      if (!state.empty() && ToText(instance.state()) != state) continue;
      instance.clear_steps();
      instance.clear_input();
      instance.clear_signals();
      out->sagas.push_back(std::move(instance));
      if (out->sagas.size() == max) co_return Ok();
    }
    if (page.next.empty()) {
      out->last.clear();
      co_return Ok();
    }
    part.begin = std::move(page.next);
  }
  co_return Ok();
}
}  // namespace

Task<Result<SagaCoordinator::Page>> SagaCoordinator::List(std::string state, std::string after,
                                                          Instant deadline) {
  const bool stuck = state == ToText(Instance::STUCK);
  const std::string all = stuck ? saga_rows::Stuck("") : saga_rows::Instance("");
  Listing listing{.from = all + after + (after.empty() ? "" : std::string(1, '\0')),
                  .to = saga_rows::After(all),
                  .loads = stuck};
  // Sagas change all the time: who wanted all of a page as it was at one moment would begin anew
  // for each that does.
  resilience::Backoff backoff(resilience::kPeerRetry);
  for (runtime::World& world = host_.store.world;;) {
    COT_CO_ASSIGN(const auto transaction, store_.Begin(deadline));
    const Status listed = co_await ListSome(transaction.get(), &listing, state, kListedMax);
    if (listed) break;
    const Instant next = world.Now() + backoff.Next();
    if (listed.error().code != ErrorCode::kContended || next >= deadline) {
      co_return std::unexpected(listed.error());
    }
    co_await runtime::SleepUntil(world.executor(), next);
  }
  Page page{.sagas = std::move(listing.sagas), .next = {}};
  if (!listing.last.empty()) page.next = listing.last.substr(all.size());
  co_return std::move(page);
}

}  // namespace coterie::node
