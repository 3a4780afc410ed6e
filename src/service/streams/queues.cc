// Queues over the partitions of a stream: whoever leads one gives what is in it.
#include <algorithm>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "model/streams/in_order.h"
#include "model/streams/priorities.h"
#include "model/streams/store.h"
#include "runtime/at_once.h"
#include "runtime/memory_budget.h"
#include "service/streams/stream_keyspaces.h"

namespace coterie::node {

using streams::Reply;
using streams::Request;

namespace {

/// A message is also in the leader's reply, and in the response as it is built and encoded.
constexpr std::size_t kMessageCopies = 4;
/// While memory is short, a consumer asks for about so much, which keeps its account small.
constexpr std::size_t kReducedReceiveBytes = 8u << 10;
constexpr Duration kGiveBackWithin = 5s;
/// Partitions whose records are settled at a time.
constexpr std::size_t kAtOnce = 16;
/// Of so many who receive one is given whatever there is, or some of it would wait for ever.
constexpr std::uint64_t kAnythingOf = 8;

std::uint64_t MsOf(Duration time) {
  return static_cast<std::uint64_t>(std::max<std::int64_t>(
      std::chrono::duration_cast<std::chrono::milliseconds>(time).count(), 0));
}

/// Answers how many bytes they have.
std::size_t Take(Reply& reply, std::uint32_t partition, std::vector<Queues::Message>& messages) {
  std::size_t bytes = 0;
  for (streams::Given& given : *reply.mutable_given()) {
    bytes += given.record().size();
    messages.push_back({.partition = partition,
                        .offset = given.offset(),
                        .receipt = given.receipt(),
                        .deliveries = given.deliveries(),
                        .reason = std::move(*given.mutable_reason()),
                        .record = std::move(*given.mutable_record())});
  }
  return bytes;
}

/// Whether the queue is the one that HTTP and SQS clients receive from.
bool IsDefaultQueue(std::string_view name) { return name == "default" || name == "default.fifo"; }

/// Adds a partition to a queue's state, by the reply to ReadQueues.
void AddPartition(const Reply& reply, Queues::State& state) {
  // In a partition that it has not begun with everything waits.
  const auto known = std::ranges::find(reply.queues(), state.name, &streams::QueueState::queue);
  const bool begun = known != reply.queues().end();
  const std::int64_t next = begun ? std::max(known->next(), reply.start()) : reply.start();
  Queues::State::Part& part =
      state.parts.emplace_back(next, std::max<std::int64_t>(reply.end() - next, 0));
  state.waiting += part.left;
  if (!begun) return;
  state.given += known->given();
  state.dead += known->dead();
  state.postponed += known->postponed();
  part.first = std::max(known->next() - static_cast<std::int64_t>(known->behind()), reply.start());
  part.left += static_cast<std::int64_t>(known->given() + known->postponed());
}

}  // namespace

Result<std::vector<StreamKeyspaces::Place>> StreamKeyspaces::PlacesOf(
    const std::string& stream) const {
  const StreamInfo* const info = Find(stream);
  if (info == nullptr) return Fail(ErrorCode::kNoStream, stream);
  std::vector<Place> places;
  for (std::uint32_t number = 0; number < info->partitions; ++number) {
    COT_ASSIGN(Place place, Locate({stream, number}));
    places.push_back(std::move(place));
  }
  return places;
}

/// What is taken for somebody who may go before he has it.
struct StreamKeyspaces::Hand {
  explicit Hand(runtime::Executor& executor) : full(executor) {}

  std::vector<Message> messages;
  std::optional<Error> failed;
  runtime::Slot<bool> full;  ///< all that there was is in it
  bool gone = false;
};

/// Whoever waits for a hand; if he goes, what is in it is given back.
class StreamKeyspaces::Receiver {
 public:
  Receiver(StreamKeyspaces& owner, const Queue& queue)
      : owner_(owner), queue_(queue), hand_(std::make_shared<Hand>(owner.host_.world.executor())) {}
  Receiver(const Receiver&) = delete;
  ~Receiver() {
    hand_->gone = true;
    const bool left = hand_->full.set() && !hand_->messages.empty();
    if (left) owner_.scope_.Spawn(owner_.GiveBack(queue_, std::move(hand_->messages)));
  }
  const std::shared_ptr<Hand>& hand() { return hand_; }

 private:
  StreamKeyspaces& owner_;
  const Queue& queue_;
  const std::shared_ptr<Hand> hand_;
};

/// One round through the partitions.
runtime::Task<void> StreamKeyspaces::Fill(std::shared_ptr<Hand> hand, Queue queue, Request request,
                                          std::vector<Place> places, Instant deadline) {
  streams::Receive& receive = *request.mutable_receive();
  const std::uint32_t max = receive.max();
  std::size_t bytes = 0;
  for (const Place& place : places) {
    receive.set_max(max - static_cast<std::uint32_t>(hand->messages.size()));
    *request.mutable_partition() = place.partition;
    for (bool again = true; again && !hand->gone;) {
      auto reply = co_await Ask(place.shard, request, deadline);
      if (!reply) hand->failed = reply.error();
      again = reply && reply->more() && reply->given().empty();
      if (reply) bytes += Take(*reply, place.partition.number(), hand->messages);
    }
    if (hand->gone || hand->messages.size() >= max || bytes >= streams::kReadBytesMax) break;
  }
  if (!hand->gone) co_return hand->full.Set(true);
  co_await GiveBack(std::move(queue), std::move(hand->messages));
}

/// As if nobody had been given them: those that were given before are, once more.
runtime::Task<void> StreamKeyspaces::GiveBack(Queue queue, std::vector<Message> messages) {
  co_await runtime::Yield(host_.world.executor());  // whoever goes may take the node along
  std::map<std::uint32_t, Request> requests;
  for (const Message& one : messages) {
    streams::Settle& settle = *requests[one.partition].mutable_settle();
    settle.set_queue(queue.name);
    streams::Settle::One& to = *settle.add_all();
    to.set_offset(one.offset);
    to.set_receipt(one.receipt);
    if (streams::IsInOrder(queue.name)) {
      to.set_what(streams::Settle::RENEW);  // held back once more
      to.set_ms(streams::kHeldUntilMs);
    } else {
      to.set_what(one.deliveries == 1 ? streams::Settle::POSTPONE : streams::Settle::RELEASE);
    }
  }
  for (auto& [number, request] : requests) {
    const auto place = Locate({queue.stream, number});
    if (!place) co_return;
    *request.mutable_partition() = place->partition;
    // If that fails they are free when their time is over.
    (void)co_await AskFirmly(place->shard, std::move(request), host_.world.Now() + kGiveBackWithin);
  }
}

/// What is urgent; of that, what is led here: no other node is asked for it, now or when it is
/// settled.
void StreamKeyspaces::PutFirst(std::vector<Place>& places, std::string_view stream) const {
  const std::uint32_t priorities =
      streams::PrioritiesOf(Find(stream)->settings, static_cast<std::uint32_t>(places.size()));
  std::ranges::sort(places, std::greater(), [&](const Place& place) {
    return std::pair(streams::PriorityOf(place.partition.number(), priorities),
                     IsLedHere(place.shard));
  });
}

Result<std::vector<StreamKeyspaces::Place>> StreamKeyspaces::PlacesToReceiveFrom(
    const std::string& stream, const Wish& wish) {
  COT_ASSIGN(std::vector<Place> places, PlacesOf(stream));
  if (!wish.partitions.empty()) {
    std::erase_if(places, [&](const Place& place) {
      return std::ranges::find(wish.partitions, place.partition.number()) == wish.partitions.end();
    });
  }
  if (places.empty()) return Fail(ErrorCode::kNoStream, stream);
  // Each consumer begins elsewhere, so that none waits for the others' partitions.
  std::ranges::rotate(places, places.begin() + static_cast<std::ptrdiff_t>(
                                                   host_.world.random().Below(places.size())));
  if (host_.world.random().Below(kAnythingOf) != 0) PutFirst(places, stream);
  return places;
}

// The size of messages is known only once they are locked. So memory is reserved for messages like
// the last ones. If these are larger and there is no room, they are given back.
runtime::Task<Result<std::vector<Queues::Message>>> StreamKeyspaces::ReceiveOnce(
    const Queue* queue, const Wish* wish, Request request, std::vector<Place> places,
    Instant deadline) {
  runtime::Reservation uncounted;
  runtime::Reservation& memory = wish->memory != nullptr ? *wish->memory : uncounted;
  std::size_t& usual = message_bytes_[placement::KeyHash(queue->stream) % message_bytes_.size()];
  std::size_t max = wish->max;
  if (!memory.TryGrowOptional(kMessageCopies * std::min(max * usual, streams::kReadBytesMax)))
    max = std::min(max, std::max<std::size_t>(kReducedReceiveBytes / usual, 1));
  for (;;) {
    std::size_t needed = 0;
    {
      Receiver receiver(*this, *queue);
      Hand& hand = *receiver.hand();
      request.mutable_receive()->set_max(static_cast<std::uint32_t>(max));
      scope_.Spawn(Fill(receiver.hand(), *queue, request, places, deadline));
      co_await hand.full.Wait();
      for (const Message& one : hand.messages) needed += kMessageCopies * one.record.size();
      if (!hand.messages.empty()) usual = needed / kMessageCopies / hand.messages.size();
      // Giving back a redelivered message would use up one of its deliveries.
      const bool fits =
          needed <= memory.bytes() || memory.TryGrow(needed - memory.bytes()) ||
          std::ranges::any_of(hand.messages, [](const Message& one) { return one.deliveries > 1; });
      if (fits) {
        memory.Resize(needed);
        if (hand.messages.empty() && hand.failed) co_return std::unexpected(*hand.failed);
        co_return std::exchange(hand.messages, {});
      }
    }
    max = 1;
    memory.Resize(0);
    COT_CO_TRY(co_await memory.Admit(kMessageCopies * usual,
                                     std::min(deadline, host_.world.Now() + kGiveBackWithin)));
  }
}

runtime::Task<Result<std::vector<Queues::Message>>> StreamKeyspaces::Receive(Queue queue, Wish wish,
                                                                             Instant until,
                                                                             Instant deadline) {
  Request request;
  streams::Receive& receive = *request.mutable_receive();
  receive.set_queue(queue.name);
  receive.set_lock_ms(MsOf(wish.lock));
  receive.set_deliveries_max(wish.deliveries_max);
  receive.set_delay_ms(MsOf(wish.delay));
  std::optional<WaitingConsumers::Consumer> consumer;
  for (;;) {
    COT_CO_ASSIGN(const std::vector<Place> places, PlacesToReceiveFrom(queue.stream, wish));
    auto messages = co_await ReceiveOnce(&queue, &wish, request, places, deadline);
    if ((messages && !messages->empty()) || host_.world.Now() >= until) co_return messages;
    if (!consumer || consumer->partitions() != places.size()) {
      consumer.emplace(waiting_, wish.max);
      for (const Place& place : places) {
        *request.mutable_partition() = place.partition;
        consumer->Join(place.shard, request);
      }
    }
    const bool woken = co_await consumer->Wait(until);
    if (woken) host_.world.metrics().counter(Metric::kWakeups, {wish.door}).Add();
  }
}

runtime::Task<Result<std::vector<Queues::Settlement>>> StreamKeyspaces::Settle(
    Queue queue, std::vector<Settlement> all, Instant deadline) {
  std::map<std::uint32_t, Request> requests;
  for (Settlement& one : all) {
    streams::Settle& settle = *requests[one.partition].mutable_settle();
    settle.set_queue(queue.name);
    streams::Settle::One& to = *settle.add_all();
    to.set_offset(one.offset);
    to.set_receipt(one.receipt);
    to.set_what(static_cast<streams::Settle::What>(one.what));
    to.set_ms(MsOf(one.time));
    to.set_reason(one.reason);
  }
  std::vector<Request*> parts;
  std::vector<ShardId> shards;
  for (auto& [number, request] : requests) {
    COT_CO_ASSIGN(Place place, Locate({queue.stream, number}));
    *request.mutable_partition() = std::move(place.partition);
    parts.push_back(&request);
    shards.push_back(place.shard);
  }
  std::optional<Error> failed;
  std::set<std::pair<std::uint32_t, std::int64_t>> late;
  const auto settle = [&](std::size_t i) -> runtime::Task<void> {
    const std::uint32_t number = parts[i]->partition().number();
    const auto reply = co_await AskFirmly(shards[i], *parts[i], deadline);
    if (!reply && reply.error().code == ErrorCode::kNoStream && Find(queue.stream) != nullptr) {
      // The partition has never had a record, so none of its receipts is valid.
      for (const auto& one : parts[i]->settle().all()) late.emplace(number, one.offset());
      co_return;
    }
    if (!reply) failed = reply.error();
    if (!reply) co_return;
    for (const std::int64_t offset : reply->refused()) late.emplace(number, offset);
  };
  co_await runtime::ForEachAtOnce(&host_.world.executor(), parts.size(), kAtOnce, &settle);
  if (failed) co_return std::unexpected(*failed);
  std::erase_if(all,
                [&](const Settlement& one) { return !late.contains({one.partition, one.offset}); });
  co_return all;
}

runtime::Task<Result<Streams::Read>> StreamKeyspaces::Follow(StreamPartition partition,
                                                             std::int64_t from, std::size_t bytes,
                                                             Instant until, Instant deadline) {
  COT_CO_ASSIGN(Place place, Locate(partition));
  Request request;
  *request.mutable_partition() = std::move(place.partition);
  streams::Fetch& fetch = *request.mutable_fetch();
  fetch.set_offset(from);
  fetch.set_bytes(bytes);
  fetch.set_committed_only(true);
  fetch.set_nearest(true);
  fetch.set_wait_ms(MsOf(until - host_.world.Now()));
  COT_CO_ASSIGN(Reply reply, co_await AskFirmly(place.shard, std::move(request), deadline));
  co_return ReadFrom(std::move(reply));
}

runtime::Task<Result<std::vector<Queues::State>>> StreamKeyspaces::All(std::string stream,
                                                                       Instant deadline,
                                                                       std::string_view also) {
  COT_CO_ASSIGN(const std::vector<Place> places, PlacesOf(stream));
  const std::uint64_t delay_ms = streams::QueueLimitsOf(Find(stream)->settings).delay_ms;
  std::map<std::string, State, std::less<>> all;
  if (!also.empty()) all[std::string(also)];
  std::vector<Reply> replies;
  for (const Place& place : places) {
    Request request;
    *request.mutable_partition() = place.partition;
    request.mutable_read_queues();
    COT_CO_ASSIGN(Reply reply, co_await AskFirmly(place.shard, std::move(request), deadline));
    for (const streams::QueueState& one : reply.queues()) all[one.queue()];
    replies.push_back(std::move(reply));
  }
  std::vector<State> list;
  for (auto& [name, state] : all) {
    state.name = name;
    for (const Reply& reply : replies) AddPartition(reply, state);
    if (IsDefaultQueue(name)) {
      // The stored counts miss the delays and locks that began or ended since the last receive.
      state.waiting = 0;
      state.given = state.postponed = 0;
      for (std::size_t i = 0; i < places.size(); ++i) {
        if (state.parts[i].left == 0) continue;
        Request request;
        *request.mutable_partition() = places[i].partition;
        request.mutable_receive()->set_queue(name);
        request.mutable_receive()->set_delay_ms(delay_ms);
        COT_CO_ASSIGN(const Reply depth,
                      co_await AskFirmly(places[i].shard, std::move(request), deadline));
        for (const streams::QueueState& one : depth.queues()) {
          state.waiting += depth.end() - one.next();
          state.given += one.given();
          state.postponed += one.postponed();
        }
      }
    }
    list.push_back(std::move(state));
  }
  co_return list;
}

runtime::Task<Result<std::vector<Queues::Message>>> StreamKeyspaces::Dead(Queue queue,
                                                                          Instant deadline) {
  COT_CO_ASSIGN(const std::vector<Place> places, PlacesOf(queue.stream));
  std::vector<Message> dead;
  std::size_t bytes = 0;
  for (const Place& place : places) {
    if (bytes >= streams::kReadBytesMax) break;
    Request request;
    *request.mutable_partition() = place.partition;
    request.mutable_read_dead()->set_queue(queue.name);
    request.mutable_read_dead()->set_after(-1);
    COT_CO_ASSIGN(Reply reply, co_await AskFirmly(place.shard, std::move(request), deadline));
    bytes += Take(reply, place.partition.number(), dead);
  }
  co_return dead;
}

runtime::Task<Result<std::uint64_t>> StreamKeyspaces::Redrive(Queue queue, Instant deadline) {
  COT_CO_ASSIGN(const std::vector<Place> places, PlacesOf(queue.stream));
  std::uint64_t redriven = 0;
  for (const Place& place : places) {
    for (int some = 1; some > 0;) {
      Request request;
      *request.mutable_partition() = place.partition;
      request.mutable_redrive()->set_queue(queue.name);
      COT_CO_ASSIGN(const Reply reply,
                    co_await AskFirmly(place.shard, std::move(request), deadline));
      some = reply.given_size();
      redriven += static_cast<std::uint64_t>(some);
    }
  }
  co_return redriven;
}

runtime::Task<Status> StreamKeyspaces::Move(Queue queue, std::uint32_t partition, std::int64_t to,
                                            Instant deadline) {
  const bool only_if_new = to == kEndIfNew;
  if (only_if_new) to = kEnd;
  // The leader caches the order of each key's records, which stays valid only if all are skipped.
  if (streams::IsInOrder(queue.name) && to != kEnd)
    co_return Fail(ErrorCode::kUnimplemented, "a queue that keeps the order of keys stays");
  COT_CO_ASSIGN(Place place, Locate({queue.stream, partition}));
  Request request;
  *request.mutable_partition() = std::move(place.partition);
  request.mutable_move_queue()->set_queue(std::move(queue.name));
  request.mutable_move_queue()->set_offset(to);
  request.mutable_move_queue()->set_only_if_new(only_if_new);
  COT_CO_TRY(co_await AskFirmly(place.shard, std::move(request), deadline));
  co_return Ok();
}

}  // namespace coterie::node
