// Consumers that share a stream of events, at the leader: they wait here, and are given events by
// the log.
#include <algorithm>
#include <chrono>
#include <tuple>
#include <utility>

#include "clock/wall_interval.h"
#include "model/events/layout.h"
#include "node/shards/event_group.h"
#include "storage/nonblocking_read.h"
#include "storage/write_stall.h"

namespace coterie::node {

using events::Reply;
using events::Request;

namespace {
constexpr Duration kToAnswer = 100ms;  // of a request's time
/// Longer than a consumer waits for an answer before it asks again.
constexpr Duration kConsumerGone = 15s;
}  // namespace

/// How many there are with the one that asks. Error ErrorCode::kTooManyConsumers.
Result<std::size_t> EventGroup::Admit(const events::Group& group, const events::Receive& receive) {
  COT_ASSIGN(const auto subscription, Checked(store_.SubscriptionOf(group)));
  Consumers& consumers = consumers_[events::layout::GroupKey(group.stream(), group.group())];
  const Instant now = world_.Now();
  std::erase_if(consumers, [&](const auto& one) { return one.second.asked + kConsumerGone < now; });
  if (receive.leaves()) {
    consumers.erase(receive.consumer());
    return consumers.size();
  }
  const std::uint32_t max = subscription.subscription().consumers_max();
  const bool known = consumers.contains(receive.consumer());
  if (!known && max != 0 && consumers.size() >= max) {
    return Fail(ErrorCode::kTooManyConsumers, std::to_string(max));
  }
  if (!receive.consumer().empty()) consumers[receive.consumer()].asked = now;
  return consumers.size();
}

bool EventGroup::HasLeft(const events::Group& group, const events::Receive& receive) const {
  if (receive.consumer().empty()) return false;
  const auto found = consumers_.find(events::layout::GroupKey(group.stream(), group.group()));
  return found == consumers_.end() || !found->second.contains(receive.consumer());
}

EventGroup::Consumer* EventGroup::FindConsumer(const Request& request) {
  const events::Group& group = request.group();
  const auto all = consumers_.find(events::layout::GroupKey(group.stream(), group.group()));
  if (all == consumers_.end()) return nullptr;
  const auto found = all->second.find(request.receive().consumer());
  return found == all->second.end() ? nullptr : &found->second;
}

/// Round robin: of the consumers that wait, the one that was served least recently is first. Only
/// that one watches the subscription.
class EventGroup::PlaceInLine {
 public:
  PlaceInLine(EventGroup& owner, const events::Group& group, std::uint64_t served)
      : turn(owner.world_.executor()),
        owner_(owner),
        line_(owner.lines_.try_emplace(events::layout::GroupKey(group.stream(), group.group()))
                  .first),
        place_(served, ++owner.arrivals_) {
    line_->second.emplace(place_, &turn);
  }
  PlaceInLine(const PlaceInLine&) = delete;
  ~PlaceInLine() {
    const bool was_first = first();
    line_->second.erase(place_);
    if (line_->second.empty()) {
      owner_.lines_.erase(line_);
    } else if (was_first) {
      line_->second.begin()->second->NotifyAll();
    }
  }
  bool first() const { return line_->second.begin()->first == place_; }

  runtime::Notification turn;

 private:
  EventGroup& owner_;
  const decltype(EventGroup::lines_)::iterator line_;
  const std::pair<std::uint64_t, std::uint64_t> place_;
};

/// A receive on its way through the log. The next consumer does not follow it for the same events.
class EventGroup::Taking {
 public:
  Taking(EventGroup& owner, const events::Group& group, std::uint64_t events)
      : owner_(owner),
        key_(events::layout::GroupKey(group.stream(), group.group())),
        events_(std::max<std::uint64_t>(events, 1)) {
    owner_.taking_[key_] += events_;
  }
  Taking(const Taking&) = delete;
  ~Taking() {
    if ((owner_.taking_[key_] -= events_) == 0) owner_.taking_.erase(key_);
    Wake(owner_.group_waiters_, key_);
  }

 private:
  EventGroup& owner_;
  const std::string key_;
  const std::uint64_t events_;
};

void EventGroup::CountConsumers(Reply& reply) {
  for (events::SubscriptionState& one : *reply.mutable_subscriptions()) {
    const events::Subscription& named = one.subscription();
    const auto found = consumers_.find(events::layout::GroupKey(named.stream(), named.group()));
    if (found == consumers_.end()) continue;
    one.set_consumers(static_cast<std::uint32_t>(found->second.size()));
  }
}

runtime::Task<Result<bool>> EventGroup::AwaitGivable(events::Group group, Instant until,
                                                     bool takes) {
  const std::string key = events::layout::GroupKey(group.stream(), group.group());
  for (;;) {
    replica().CatchUp();
    COT_CO_ASSIGN(const std::uint64_t when, Checked(store_.NextToGive(group)));
    const std::uint64_t now_ms = clock::MiddleMs(world_.WallNow());
    const bool last = stopped_ || world_.Now() >= until || !replica().status().leading;
    if (when <= now_ms) {
      const auto taking = taking_.find(key);
      if (last || !takes || taking == taking_.end()) co_return true;
      COT_CO_ASSIGN(const std::uint64_t fresh, Checked(store_.CountNew(group)));
      if (fresh > taking->second) co_return true;
    }
    if (last) co_return false;
    const Instant wake = when == events::Store::kNothingToGive || when <= now_ms
                             ? until
                             : world_.Now() + std::chrono::milliseconds(when - now_ms);
    std::ignore = co_await AwaitChange(group.stream(), key, std::min(until, wake));
  }
}

/// As AwaitGivable, but lets the consumers whose turn it is propose first.
runtime::Task<Result<bool>> EventGroup::AwaitTurn(const Request* request, Instant until) {
  if (request->receive().max() == 0)
    co_return co_await AwaitGivable(request->group(), until, /*takes=*/false);
  const Consumer* const own = FindConsumer(*request);
  PlaceInLine place(*this, request->group(), own != nullptr ? own->served : deliveries_);
  for (;;) {
    while (!place.first() && world_.Now() < until)
      std::ignore = co_await place.turn.WaitUntil(until);
    Result<bool> givable = co_await AwaitGivable(request->group(), until, /*takes=*/true);
    if (!givable || !*givable || place.first() || world_.Now() >= until) co_return givable;
  }
}

runtime::Task<Result<Reply>> EventGroup::Give(Request request, Term term, Instant deadline) {
  const events::Receive& receive = request.receive();
  COT_CO_ASSIGN(const std::size_t consumers, Admit(request.group(), receive));
  const Instant until =
      std::min(deadline - kToAnswer, world_.Now() + std::chrono::milliseconds(receive.wait_ms()));
  COT_CO_ASSIGN(const auto subscription, Checked(store_.SubscriptionOf(request.group())));
  if (subscription.subscription().in_order() && receive.max() > 0) {
    auto given = co_await GiveInOrder(request, term, until, deadline);
    co_return given;
  }
  for (;;) {
    COT_CO_ASSIGN(const bool givable, co_await AwaitTurn(&request, until));
    Reply given;
    given.set_more(givable);
    // Nobody else would have until its time is over what is given to one that has gone meanwhile.
    if (!givable || receive.max() == 0 || HasLeft(request.group(), receive)) co_return given;
    const std::uint64_t now_ms = clock::MiddleMs(world_.WallNow());
    COT_CO_ASSIGN(const std::uint32_t span,
                  Checked(store_.SpanOf(request.group(), receive.max(), consumers, now_ms)));
    const Taking taking(*this, request.group(), span);
    COT_CO_ASSIGN(given, co_await Take(request.group(), span, term, deadline));
    Consumer* const own = FindConsumer(request);
    if (own != nullptr && !given.found().empty()) own->served = ++deliveries_;
    if (!given.found().empty() || world_.Now() >= until) co_return given;
  }
}

/// Some in a row. What its filter leaves out, or is there no more, is nobody's to settle; what is
/// too much for one answer is for the next.
runtime::Task<Result<Reply>> EventGroup::Take(events::Group group, std::uint32_t max, Term term,
                                              Instant deadline) {
  Request request;
  *request.mutable_group() = group;
  request.mutable_receive()->set_max(max);
  COT_CO_ASSIGN(Reply reply,
                co_await leader_.Propose(group_.get(), std::move(request), term, deadline));
  if (storage::DiskIsCold(world_)) {
    co_await storage::Prefetch([&] {
      Reply scratch = reply;
      (void)store_.FillEvents(group, scratch);
    });
  }
  const Result<int> filled = store_.FillEvents(group, reply);
  if (!filled) co_return Checked(Result<Reply>(std::unexpected(filled.error())));
  Request settle;
  *settle.mutable_group() = std::move(group);
  Reply given;
  int place = 0;
  for (events::Found& one : *reply.mutable_found()) {
    const bool fits = place++ < *filled;
    if (one.has_event()) {
      *given.add_found() = std::move(one);
      continue;
    }
    streams::Settle::One& done = *settle.mutable_settle()->add_all();
    done.set_offset(static_cast<std::int64_t>(one.number()));
    done.set_receipt(one.receipt());
    if (!fits) done.set_what(streams::Settle::RELEASE);
  }
  // If that fails they are given again after their time: no reason to keep the others back.
  if (!settle.settle().all().empty()) {
    (void)co_await leader_.Propose(group_.get(), std::move(settle), term, deadline - kToAnswer);
  }
  co_return given;
}

}  // namespace coterie::node
