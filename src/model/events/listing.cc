// Which streams and subscriptions there are, what is given next, and what is to go.
#include <algorithm>
#include <limits>

#include "base/prefix_end.h"
#include "model/events/finder.h"
#include "model/events/layout.h"
#include "model/events/store.h"
#include "model/streams/layout.h"

namespace coterie::events {

namespace {
constexpr int kStreamsInPage = 500;
constexpr int kSubscriptionsMax = 10'000;
constexpr std::uint64_t kAgedAtOnce = 1000;
/// Others may have taken what was looked at before something was given: so it may be more than what
/// was asked for, but never what no answer can have.
constexpr std::size_t kGivenBytesMax = 4 * kReadBytesMax;

std::unexpected<Error> Corrupt(const char* what) { return Fail(ErrorCode::kCorruptState, what); }

std::size_t SizeOf(const Event& event) { return event.data().size() + event.metadata().size(); }

/// The event that a subscription has at a number; none: it is not for its consumers.
Result<std::optional<Event>> EventFor(Finder& finder, const SubscriptionRecord& subscription,
                                      const StreamRecord& stream, const Matcher& matcher,
                                      std::uint64_t number) {
  Place place{.position = number};
  if (!subscription.subscription().stream().empty()) {
    COT_ASSIGN(const auto places, finder.PlacesFrom(stream.slot(), number));
    if (places.empty()) return std::nullopt;
    place = places.front();
  }
  COT_ASSIGN(auto event, finder.EventAt(place));
  if (event && !matcher.Takes(*event)) event.reset();
  return event;
}
}  // namespace

Result<Reply> Store::PageOfStreams(const ListStreams& list) const {
  Reply reply;
  const std::string prefix = layout::NameKey(layout::kStreams, list.prefix());
  const auto at = engine_->Iterate(prefix, PrefixEnd(prefix));
  at->Seek(std::max(prefix, layout::NameKey(layout::kStreams, list.after())));
  for (; at->Valid(); at->Next()) {
    const std::string_view name = at->key().substr(1);
    if (!list.after().empty() && name <= list.after()) continue;
    if (reply.streams_size() == kStreamsInPage) break;
    StreamRecord stream;
    if (!stream.ParseFromArray(at->value().data(), static_cast<int>(at->value().size()))) {
      return Corrupt("events: stream");
    }
    StreamState& state = *reply.add_streams();
    state.set_name(std::string(name));
    state.set_first(stream.first());
    state.set_next(stream.next());
    state.set_deleted(stream.deleted());
    state.set_tombstone(stream.tombstone());
    *state.mutable_limits() = stream.limits();
  }
  COT_TRY(at->status());
  reply.set_more(at->Valid());
  return reply;
}

Result<SubscriptionRecord> Store::SubscriptionOf(const Group& group) const {
  COT_ASSIGN(const auto bytes, engine_->Get(layout::GroupKey(group.stream(), group.group())));
  SubscriptionRecord record;
  if (!bytes) return Fail(ErrorCode::kNoSubscription, group.group());
  if (!record.ParseFromString(*bytes)) return Corrupt("events: subscription");
  return record;
}

const streams::Deliveries& Store::QueueOf(const SubscriptionRecord& subscription) const {
  static const streams::Deliveries kNotBegun;
  using streams::layout::kQueues;
  const auto found =
      delivered_.queues.find(streams::layout::QueueKey(kQueues, subscription.slot(), ""));
  return found == delivered_.queues.end() ? kNotBegun : found->second;
}

Result<std::pair<std::uint64_t, std::uint64_t>> Store::NewFor(
    const SubscriptionRecord& subscription, const streams::Deliveries& queue) const {
  const Subscription& wanted = subscription.subscription();
  std::uint64_t first = std::max(wanted.start(), static_cast<std::uint64_t>(queue.record.next()));
  if (wanted.stream().empty()) first = std::max<std::uint64_t>(first, 1);
  std::uint64_t end = shard_.last() + 1;
  if (!wanted.stream().empty()) {
    COT_ASSIGN(const StreamRecord stream, StreamOf(wanted.stream()));
    first = std::max(first, stream.first());
    end = stream.next();
  }
  return std::pair(first, std::max(first, end));
}

Result<Reply> Store::AllSubscriptions(const ListSubscriptions& list) const {
  Reply reply;
  const std::string prefix = list.one_stream() ? layout::GroupKey(list.stream(), "")
                                               : std::string(1, layout::kSubscriptions);
  const auto at = engine_->Iterate(prefix, PrefixEnd(prefix));
  for (at->SeekToFirst(); at->Valid(); at->Next()) {
    if (reply.subscriptions_size() == kSubscriptionsMax) break;
    SubscriptionRecord record;
    if (!record.ParseFromArray(at->value().data(), static_cast<int>(at->value().size()))) {
      return Corrupt("events: subscription");
    }
    const streams::Deliveries& queue = QueueOf(record);
    COT_ASSIGN(const auto fresh, NewFor(record, queue));
    SubscriptionState& state = *reply.add_subscriptions();
    *state.mutable_subscription() = record.subscription();
    state.set_next(fresh.first);
    state.set_given(queue.given.size());
    state.set_parked(queue.record.dead());
  }
  COT_TRY(at->status());
  return reply;
}

Result<std::uint64_t> Store::NextToGive(const Group& group) const {
  COT_ASSIGN(const SubscriptionRecord subscription, SubscriptionOf(group));
  const streams::Deliveries& queue = QueueOf(subscription);
  COT_ASSIGN(const auto fresh, NewFor(subscription, queue));
  if (fresh.first < fresh.second && queue.HasRoom(delivered_.given)) return 0;
  static_assert(kNothingToGive == streams::GivenRecords::kNever);
  return queue.given.first_free_ms();
}

Result<std::uint64_t> Store::CountNew(const Group& group) const {
  COT_ASSIGN(const SubscriptionRecord subscription, SubscriptionOf(group));
  COT_ASSIGN(const auto fresh, NewFor(subscription, QueueOf(subscription)));
  return fresh.second - std::min(fresh.first, fresh.second);
}

Result<std::uint32_t> Store::SpanOf(const Group& group, std::uint32_t wanted, std::size_t consumers,
                                    std::uint64_t now_ms) const {
  COT_ASSIGN(const SubscriptionRecord subscription, SubscriptionOf(group));
  const streams::Deliveries& queue = QueueOf(subscription);
  COT_ASSIGN(const auto fresh, NewFor(subscription, queue));
  if (consumers > 1) {
    const std::uint64_t part = (fresh.second - fresh.first) / consumers;
    wanted = static_cast<std::uint32_t>(std::clamp<std::uint64_t>(part, 1, wanted));
  }
  COT_ASSIGN(const Matcher matcher, Matcher::Of(subscription.subscription().filter()));
  COT_ASSIGN(const StreamRecord stream, StreamOf(subscription.subscription().stream()));
  constexpr std::uint32_t kLookedAtMax = 500;
  Finder finder(*engine_);
  std::uint32_t span = 0;
  std::size_t bytes = 0;
  const auto has_room = [&] { return wanted > 0 && span < kLookedAtMax && bytes < kReadBytesMax; };
  const auto look_at = [&](std::uint64_t number) -> Status {
    ++span;
    COT_ASSIGN(const auto event, EventFor(finder, subscription, stream, matcher, number));
    if (!event) return Ok();
    --wanted;
    bytes += SizeOf(*event);
    return Ok();
  };
  for (const std::int64_t number : queue.given.FreeAt(now_ms, kLookedAtMax)) {
    if (!has_room()) break;
    // What was given too often is given to nobody, but parked.
    if (queue.given.Find(number)->count > subscription.subscription().retries_max()) continue;
    COT_TRY(look_at(static_cast<std::uint64_t>(number)));
  }
  for (std::uint64_t number = fresh.first; number < fresh.second && has_room(); ++number) {
    COT_TRY(look_at(number));
  }
  return span;
}

Result<int> Store::FillEvents(const Group& group, Reply& reply) const {
  COT_ASSIGN(const SubscriptionRecord subscription, SubscriptionOf(group));
  COT_ASSIGN(const Matcher matcher, Matcher::Of(subscription.subscription().filter()));
  COT_ASSIGN(const StreamRecord stream, StreamOf(subscription.subscription().stream()));
  Finder finder(*engine_);
  int looked_for = 0;
  std::size_t bytes = 0;
  for (Found& found : *reply.mutable_found()) {
    if (bytes >= kGivenBytesMax) break;
    ++looked_for;
    COT_ASSIGN(auto event, EventFor(finder, subscription, stream, matcher, found.number()));
    if (!event) continue;
    bytes += SizeOf(*event);
    *found.mutable_event() = std::move(*event);
  }
  return looked_for;
}

/// Where a stream is to begin, so that what is too old is gone; none: there is nothing.
Result<std::optional<std::uint64_t>> Store::Aged(const std::string& name, std::uint64_t now_ms,
                                                 AgeCutoffs& cutoffs) const {
  COT_ASSIGN(const StreamRecord stream, StreamOf(name));
  const std::uint64_t age_ms = stream.limits().max_age_ms();
  if (age_ms == 0 || age_ms > now_ms || stream.first() == stream.next()) return std::nullopt;
  Finder finder(*engine_);
  COT_ASSIGN(const auto places, finder.PlacesFrom(stream.slot(), stream.first()));
  if (places.empty()) return std::nullopt;
  // Streams with the same limit share one search, so that a pass does not load a pack of each. For
  // a single stream it costs less to look at its oldest event, which is usually young enough.
  const auto [entry, is_first] = cutoffs.try_emplace(age_ms, 0);
  if (is_first) {
    COT_ASSIGN(const EventRecord* const oldest, finder.RecordAt(places.front()));
    if (oldest->at_ms() >= now_ms - age_ms) return std::nullopt;
  }
  std::uint64_t& cutoff = entry->second;
  if (cutoff == 0) {
    COT_ASSIGN(cutoff, PositionAtTime(now_ms - age_ms));
  }
  if (places.front().position >= cutoff) return std::nullopt;
  COT_ASSIGN(const std::uint64_t before, LastNumberUpto(stream, cutoff - 1));
  if (before <= stream.first()) return std::nullopt;
  return before;
}

Result<std::vector<Trim>> Store::ToTrim(std::uint64_t now_ms, std::string& after) const {
  std::vector<Trim> trims;
  if (import_.running()) return trims;
  const auto trimmed =
      engine_->Iterate(std::string(1, layout::kTrimmed), std::string(1, layout::kTrimmed + 1));
  for (trimmed->SeekToFirst(); trimmed->Valid() && trims.size() < kTrimsAtOnce; trimmed->Next()) {
    trims.emplace_back().set_stream(std::string(trimmed->key().substr(1)));
  }
  COT_TRY(trimmed->status());
  const auto aging =
      engine_->Iterate(std::string(1, layout::kAging), std::string(1, layout::kAging + 1));
  aging->Seek(layout::NameKey(layout::kAging, after) + '\0');
  std::uint64_t looked = 0;
  AgeCutoffs cutoffs;
  for (; aging->Valid() && trims.size() < kTrimsAtOnce && looked < kAgedAtOnce; aging->Next()) {
    after = aging->key().substr(1);
    ++looked;
    COT_ASSIGN(const auto before, Aged(after, now_ms, cutoffs));
    if (!before) continue;
    trims.emplace_back().set_stream(after);
    trims.back().set_before(*before);
  }
  COT_TRY(aging->status());
  if (!aging->Valid()) after.clear();
  return trims;
}

}  // namespace coterie::events
