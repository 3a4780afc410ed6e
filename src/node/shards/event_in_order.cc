// Subscriptions that keep the order of each stream, at the leader. It takes events before anybody
// asks for them, and holds back those whose turn it is not, as queues in order do: their log has
// the same commands as any subscription's, and whoever leads next finds there what is held back.
#include <algorithm>
#include <chrono>
#include <set>
#include <utility>
#include <vector>

#include "clock/wall_interval.h"
#include "model/events/layout.h"
#include "model/streams/in_order.h"
#include "node/shards/event_group.h"

namespace coterie::node {

using events::Reply;
using events::Request;

namespace {
/// So many are given or held back at once: behind as many of one stream all others wait.
constexpr std::size_t kAheadMax = 1000;
constexpr std::size_t kAheadAtOnce = 200;
constexpr std::uint64_t kLookAgainMs = 1000;
constexpr Duration kLookAgain = std::chrono::milliseconds(kLookAgainMs);

void Tell(const events::Found& found, streams::Settle::What what, std::uint64_t ms,
          Request& request) {
  streams::Settle::One& one = *request.mutable_settle()->add_all();
  one.set_offset(static_cast<std::int64_t>(found.number()));
  one.set_receipt(found.receipt());
  one.set_what(what);
  one.set_ms(ms);
}

std::set<std::uint64_t> NumbersIn(const Reply& reply) {
  std::set<std::uint64_t> numbers;
  for (const events::Found& one : reply.found()) numbers.insert(one.number());
  return numbers;
}
}  // namespace

Result<const streams::GivenRecords*> EventGroup::GivenOf(const events::Group& group) {
  COT_ASSIGN(const auto subscription, Checked(store_.SubscriptionOf(group)));
  return &store_.QueueOf(subscription).given;
}

Result<Reply> EventGroup::ChooseInOrder(Ordered& ordered, const Request& request,
                                        const Reply& taken) {
  COT_ASSIGN(const streams::GivenRecords* const given, GivenOf(request.group()));
  const bool same = taken.found().empty() && given->size() == ordered.blocked_with;
  if (same && world_.Now() < ordered.blocked_until) return Reply();
  std::erase_if(ordered.streams, [&](const auto& one) { return !given->Find(one.first); });
  for (const events::Found& one : taken.found()) {
    ordered.streams[static_cast<std::int64_t>(one.number())] = one.event().stream();
  }
  const std::set<std::uint64_t> fresh = NumbersIn(taken);
  streams::InOrder lines;
  for (const std::int64_t number : given->FreeAt(~0ull, given->size())) {
    const auto [stream, unknown] = ordered.streams.try_emplace(number);
    if (unknown) {
      Reply one;
      one.add_found()->set_number(static_cast<std::uint64_t>(number));
      COT_TRY(Checked(store_.FillEvents(request.group(), one)));
      stream->second = one.found(0).event().stream();
    }
    const bool held = given->Find(number)->until_ms >= streams::kHeldUntilMs;
    if (held || fresh.contains(static_cast<std::uint64_t>(number))) {
      lines.Wait(number, stream->second);
    } else {
      lines.Give(number, stream->second);  // or it was let go, and is taken again first
    }
  }
  Reply chosen;
  for (const std::int64_t number : lines.Take(request.receive().max(), 0)) {
    events::Found& one = *chosen.add_found();
    one.set_number(static_cast<std::uint64_t>(number));
    one.set_receipt(given->Find(number)->receipt);
    one.set_deliveries(given->Find(number)->count);
  }
  ordered.blocked_with = given->size();
  ordered.blocked_until = chosen.found().empty() ? world_.Now() + kLookAgain : Instant();
  COT_ASSIGN(const int fit, Checked(store_.FillEvents(request.group(), chosen)));
  chosen.mutable_found()->DeleteSubrange(fit, chosen.found_size() - fit);
  return chosen;
}

/// `more` of the answer: something has happened, though perhaps nothing is given.
runtime::Task<Result<Reply>> EventGroup::ServeInOrder(Ordered* ordered, const Request* request,
                                                      Instant deadline) {
  const events::Group& group = request->group();
  if (!ordered->current) COT_CO_TRY(co_await replica().ReadBarrier(deadline));
  ordered->current = true;
  replica().CatchUp();
  const std::uint64_t now_ms = clock::MiddleMs(world_.WallNow());
  COT_CO_ASSIGN(const auto subscription, Checked(store_.SubscriptionOf(group)));
  const streams::GivenRecords& given = store_.QueueOf(subscription).given;
  const std::size_t room = kAheadMax - std::min(kAheadMax, given.size());
  const auto wanted = static_cast<std::uint32_t>(
      std::min(kAheadAtOnce, room + given.FreeAt(now_ms, kAheadAtOnce).size()));
  COT_CO_ASSIGN(const std::uint64_t when, Checked(store_.NextToGive(group)));
  Reply taken, answer;
  if (wanted > 0 && when <= now_ms) {
    COT_CO_ASSIGN(const std::uint32_t span, Checked(store_.SpanOf(group, wanted, 1, now_ms)));
    COT_CO_ASSIGN(taken, co_await Take(group, span, ordered->term, deadline));
    answer.set_more(true);
  }
  Reply chosen;
  if (!HasLeft(group, request->receive())) {
    COT_CO_ASSIGN(chosen, ChooseInOrder(*ordered, *request, taken));
  }
  Request settle;
  *settle.mutable_group() = group;
  const std::set<std::uint64_t> theirs = NumbersIn(chosen);
  for (const events::Found& one : taken.found()) {
    if (theirs.contains(one.number())) continue;
    Tell(one, streams::Settle::RENEW, streams::kHeldUntilMs, settle);
  }
  for (events::Found& one : *chosen.mutable_found()) {
    const auto what = one.has_event() ? streams::Settle::RENEW : streams::Settle::ACCEPT;
    Tell(one, what, subscription.subscription().timeout_ms(), settle);
    if (one.has_event()) *answer.add_found() = std::move(one);
  }
  if (!settle.has_settle()) co_return answer;
  COT_CO_ASSIGN(const Reply settled,
                co_await leader_.Propose(group_.get(), std::move(settle), ordered->term, deadline));
  // The others would overtake it: they come again after their time.
  if (!settled.refused().empty()) answer.clear_found();
  answer.set_more(true);
  co_return answer;
}

runtime::Task<Result<Reply>> EventGroup::GiveInOrder(Request request, Term term, Instant until,
                                                     Instant deadline) {
  struct Turn {
    explicit Turn(Ordered& whose) : ordered(whose) { ordered.busy = true; }
    ~Turn() {
      ordered.busy = false;
      ordered.free.NotifyAll();
    }
    Ordered& ordered;
  };
  const events::Group& group = request.group();
  std::shared_ptr<Ordered>& known =
      ordered_[events::layout::GroupKey(group.stream(), group.group())];
  if (known == nullptr || known->term < term) {
    known = std::make_shared<Ordered>(world_.executor(), term);
  }
  const std::shared_ptr<Ordered> ordered = known;
  ordered->wanted_until = std::max(ordered->wanted_until, deadline);
  for (;;) {
    while (ordered->busy) co_await ordered->free.Wait();
    const ReplicaStatus status = replica().status();
    const bool leads = status.leading && status.term == ordered->term;
    if (!leads || stopped_ || world_.Now() >= deadline) co_return Reply();
    Reply given;
    {
      const Turn turn(*ordered);
      COT_CO_ASSIGN(given, co_await ServeInOrder(ordered.get(), &request, deadline));
    }
    const Instant now = world_.Now();
    if (!given.found().empty() || now >= until || HasLeft(group, request.receive())) {
      co_return given;
    }
    if (given.more()) continue;
    COT_CO_ASSIGN(const streams::GivenRecords* const all, GivenOf(group));
    const std::uint64_t now_ms = clock::MiddleMs(world_.WallNow());
    const std::uint64_t free_ms =
        std::clamp(all->first_free_ms(), now_ms + 1, now_ms + kLookAgainMs);
    (void)co_await AwaitChange(group.stream(),
                               events::layout::GroupKey(group.stream(), group.group()),
                               std::min(until, now + std::chrono::milliseconds(free_ms - now_ms)));
  }
}

}  // namespace coterie::node
