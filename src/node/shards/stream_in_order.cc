// Queues that keep the order of keys, at the leader of a partition. It takes records before anybody
// asks for them, holds back those whose turn it is not, and renews what it hands out: their log has
// the same commands as any queue's, and whoever leads next finds there what is held back.
#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "clock/wall_interval.h"
#include "model/streams/in_order.h"
#include "model/streams/layout.h"
#include "model/streams/records.h"
#include "node/shards/failed_read.h"
#include "node/shards/stream_consumers.h"
#include "node/shards/stream_group.h"
#include "storage/nonblocking_read.h"

namespace coterie::node {

using streams::Delivery;
using streams::kHeldUntilMs;
using streams::Reply;
using streams::Request;

namespace {
constexpr std::uint32_t kTakenAtOnce = 200;
/// For one consumer; then it has what there is.
constexpr int kTakenInTurn = 20;
/// What became of proposals that nobody had an answer to is looked for so often.
constexpr std::uint64_t kLookMs = 1000;
constexpr Duration kLook = std::chrono::milliseconds(kLookMs);

void AddTo(streams::Settle& settle, std::int64_t offset, std::uint64_t receipt,
           streams::Settle::What what, std::uint64_t ms = 0) {
  streams::Settle::One& one = *settle.add_all();
  one.set_offset(offset);
  one.set_receipt(receipt);
  one.set_what(what);
  one.set_ms(ms);
}
}  // namespace

/// A queue on a partition, while this replica leads in a term.
struct StreamGroup::Ordered {
  Ordered(runtime::Executor& executor, Term the_term) : term(the_term), free(executor) {}

  /// Consumers are served one after the other.
  class Turn {
   public:
    explicit Turn(Ordered& queue) : queue_(queue) { queue_.busy = true; }
    Turn(const Turn&) = delete;
    ~Turn() {
      queue_.busy = false;
      queue_.free.NotifyAll();
    }

   private:
    Ordered& queue_;
  };

  const Term term;
  streams::InOrder records;
  bool known = false;  ///< all that was taken is in `records`
  bool busy = false;
  runtime::Notification free;
  Instant look{};  ///< for what became of those that somebody had
};

std::shared_ptr<StreamGroup::Ordered> StreamGroup::OrderedOf(const streams::Partition& partition,
                                                             const std::string& queue, Term term) {
  std::shared_ptr<Ordered>& known =
      ordered_[streams::layout::PartitionName(partition).append(queue)];
  if (known == nullptr || known->term != term)
    known = std::make_shared<Ordered>(world_.executor(), term);
  return known;
}

const streams::GivenRecords& StreamGroup::GivenOf(const streams::Partition& partition,
                                                  const std::string& queue) const {
  static const streams::GivenRecords kNone;
  const streams::State& state = store_.state();
  const auto found = state.partitions.find(streams::layout::PartitionName(partition));
  if (found == state.partitions.end()) return kNone;
  const auto all = state.queues.find(
      streams::layout::QueueKey(streams::layout::kQueues, found->second.slot(), queue));
  return all == state.queues.end() ? kNone : all->second.given;
}

/// Reads the keys of records that are given, by their offsets, and puts each in its line. Those of
/// which nothing is left are nobody's to settle.
runtime::Task<Status> StreamGroup::Learn(std::shared_ptr<Ordered> queue, Request request,
                                         std::vector<std::int64_t> offsets, Instant deadline) {
  const streams::Partition& partition = request.partition();
  const std::string& name = request.receive().queue();
  Request gone;
  *gone.mutable_partition() = partition;
  gone.mutable_settle()->set_queue(name);
  std::ranges::sort(offsets);
  for (std::size_t at = 0; at < offsets.size();) {
    Reply page;
    for (std::size_t i = at; i < std::min(offsets.size(), at + kTakenAtOnce); ++i)
      page.add_given()->set_offset(offsets[i]);
    const Result<int> filled =
        co_await storage::ReadWithoutBlocking([&] { return store_.FillRecords(partition, page); });
    if (!filled) co_return OnFailedRead(group_->replica(), filled.error());
    const streams::GivenRecords& given = GivenOf(partition, name);
    for (int i = 0; i < *filled; ++i) {
      const std::int64_t offset = page.given(i).offset();
      const std::string& record = page.given(i).record();
      const Delivery* const delivery = given.Find(offset);
      if (delivery == nullptr) continue;
      if (record.empty()) {
        AddTo(*gone.mutable_settle(), offset, delivery->receipt, streams::Settle::ACCEPT);
        queue->records.Remove(offset);
        continue;
      }
      const auto key = streams::RecordReader(record).Next().value_or(streams::Record()).key;
      if (delivery->until_ms >= kHeldUntilMs) {
        queue->records.Wait(offset, key, DueOf(record, request.receive().delay_ms()));
      } else {
        queue->records.Give(offset, key);
      }
    }
    at += static_cast<std::size_t>(*filled);
    co_await runtime::Yield(world_.executor());
  }
  if (gone.settle().all().empty()) co_return Ok();
  COT_CO_TRY(co_await leader_.Propose(group_.get(), std::move(gone), queue->term, deadline));
  co_return Ok();
}

/// Takes more, as long as there is not enough for this consumer and others may have their turn.
runtime::Task<Status> StreamGroup::TakeAhead(std::shared_ptr<Ordered> queue, Request request,
                                             Instant deadline) {
  const streams::Partition partition = request.partition();
  const std::string name = request.receive().queue();
  for (int taken = 0; taken < kTakenInTurn; ++taken) {
    const std::uint64_t now_ms = clock::MiddleMs(world_.WallNow());
    const streams::Store::Givable givable = store_.NextToGive(partition, name);
    // What was let go is before all others of its key.
    const std::vector<std::int64_t> again = GivenOf(partition, name).FreeAt(now_ms, kTakenAtOnce);
    const bool enough = queue->records.waiting() >= std::max(request.receive().max(), 1u) &&
                        queue->records.next_ms() <= now_ms;
    const bool more = std::min(givable.at_ms, givable.postponed_ms) <= now_ms;
    if (queue->known && (!more || (enough && again.empty()))) co_return Ok();
    Request take;
    *take.mutable_partition() = partition;
    streams::Receive& receive = *take.mutable_receive();
    receive.set_queue(name);
    receive.set_max(kTakenAtOnce);
    receive.set_lock_ms(kHeldUntilMs);
    receive.set_deliveries_max(request.receive().deliveries_max());
    receive.set_late(givable.postponed_ms <= now_ms);
    // If this ends half way, something may have been taken that is in no line. All is looked
    // through then, behind the next command: whatever was under way has happened before it.
    const bool known = std::exchange(queue->known, false);
    COT_CO_ASSIGN(const Reply reply,
                  co_await leader_.Propose(group_.get(), std::move(take), queue->term, deadline));
    const streams::GivenRecords& given = GivenOf(partition, name);
    std::vector<std::int64_t> offsets;
    if (known) {
      for (const streams::Given& one : reply.given()) offsets.push_back(one.offset());
      for (const std::int64_t offset : again) {
        if (given.Find(offset) == nullptr) queue->records.Remove(offset);  // it was given too often
      }
    } else {
      queue->records = {};
      offsets = given.FreeAt(~0ull, given.size());
    }
    COT_CO_TRY(co_await Learn(queue, request, std::move(offsets), deadline));
    queue->known = true;
  }
  co_return Ok();
}

/// What became of those that somebody had.
void StreamGroup::LookForGiven(Ordered& queue, const streams::GivenRecords& given) {
  for (const std::int64_t offset : queue.records.Given()) {
    const Delivery* const delivery = given.Find(offset);
    if (delivery == nullptr) {
      queue.records.Remove(offset);
    } else if (delivery->until_ms >= kHeldUntilMs) {
      queue.records.PutBack(offset);
    }
  }
}

runtime::Task<Result<Reply>> StreamGroup::HandOut(std::shared_ptr<Ordered> queue, Request request,
                                                  Instant deadline) {
  const streams::Partition& partition = request.partition();
  const streams::Receive& receive = request.receive();
  const streams::GivenRecords& given = GivenOf(partition, receive.queue());
  const std::uint64_t now_ms = clock::MiddleMs(world_.WallNow());
  Reply reply;
  for (const std::int64_t offset : queue->records.Take(receive.max(), now_ms)) {
    const Delivery* const delivery = given.Find(offset);
    if (delivery == nullptr) {
      queue->records.Remove(offset);
      continue;
    }
    streams::Given& one = *reply.add_given();
    one.set_offset(offset);
    one.set_receipt(delivery->receipt);
    one.set_deliveries(delivery->count);
  }
  if (reply.given().empty()) co_return reply;
  const Result<int> filled =
      co_await storage::ReadWithoutBlocking([&] { return store_.FillRecords(partition, reply); });
  if (!filled) co_return OnFailedRead(group_->replica(), filled.error());
  // What is too much for one answer keeps its place.
  while (reply.given_size() > *filled) {
    queue->records.PutBack(reply.given(reply.given_size() - 1).offset());
    reply.mutable_given()->RemoveLast();
  }
  Request renew;
  *renew.mutable_partition() = partition;
  renew.mutable_settle()->set_queue(receive.queue());
  for (const streams::Given& one : reply.given()) {
    // Retention may have taken it meanwhile.
    const bool gone = one.record().empty();
    AddTo(*renew.mutable_settle(), one.offset(), one.receipt(),
          gone ? streams::Settle::ACCEPT : streams::Settle::RENEW, receive.lock_ms());
    if (gone) queue->records.Remove(one.offset());
  }
  COT_CO_ASSIGN(const Reply renewed,
                co_await leader_.Propose(group_.get(), std::move(renew), queue->term, deadline));
  Reply all;
  for (streams::Given& one : *reply.mutable_given()) {
    const bool refused =
        std::ranges::find(renewed.refused(), one.offset()) != renewed.refused().end();
    if (!refused && !one.record().empty()) *all.add_given() = std::move(one);
  }
  co_return all;
}

runtime::Task<Result<Reply>> StreamGroup::GiveInOrder(Request request, Term term,
                                                      Instant deadline) {
  const auto wait = std::chrono::milliseconds(request.receive().wait_ms());
  const Instant last = deadline - kToAnswerConsumers;
  const Instant until = std::min(last, world_.Now() + wait);
  const std::string& name = request.receive().queue();
  const std::string partition = streams::layout::PartitionName(request.partition());
  const std::shared_ptr<Ordered> queue = OrderedOf(request.partition(), name, term);
  for (;;) {
    Woken woken(*this, partition, world_.executor());
    {
      while (queue->busy) co_await queue->free.Wait();
      if (world_.Now() >= last) co_return Reply();
      const Ordered::Turn turn(*queue);
      COT_CO_TRY(co_await TakeAhead(queue, request, deadline));
      if (world_.Now() >= queue->look) {
        LookForGiven(*queue, GivenOf(request.partition(), name));
        queue->look = world_.Now() + kLook;
      }
      if (queue->records.next_ms() <= clock::MiddleMs(world_.WallNow())) {
        Reply given;
        given.set_more(true);
        if (request.receive().max() == 0) co_return given;
        COT_CO_ASSIGN(given, co_await HandOut(queue, request, deadline));
        if (!given.given().empty()) co_return given;
      }
    }
    const Instant now = world_.Now();
    if (now >= until || !replica().status().leading) co_return Reply();
    const std::uint64_t now_ms = clock::MiddleMs(world_.WallNow());
    const streams::Store::Givable givable = store_.NextToGive(request.partition(), name);
    const std::uint64_t next_ms = std::min(queue->records.next_ms(), givable.at_ms);
    // Only a change can bring something to an empty queue.
    const bool empty = GivenOf(request.partition(), name).size() == 0 &&
                       std::min(next_ms, givable.postponed_ms) == streams::Store::kNever;
    const std::uint64_t wait_ms =
        empty ? request.receive().wait_ms()
              : std::clamp<std::uint64_t>(next_ms - std::min(next_ms, now_ms), 1, kLookMs);
    co_await woken.slot.WaitUntil(std::min(until, now + std::chrono::milliseconds(wait_ms)));
  }
}

runtime::Task<Result<Reply>> StreamGroup::SettleInOrder(Request request, Term term,
                                                        Instant deadline) {
  const streams::Partition partition = request.partition();
  const streams::Settle settle = request.settle();
  COT_CO_ASSIGN(Reply reply,
                co_await leader_.Propose(group_.get(), std::move(request), term, deadline));
  const std::shared_ptr<Ordered> queue = OrderedOf(partition, settle.queue(), term);
  for (const streams::Settle::One& one : settle.all()) {
    const bool refused = std::ranges::find(reply.refused(), one.offset()) != reply.refused().end();
    if (refused) continue;
    if (one.what() == streams::Settle::RENEW) {
      if (one.ms() < kHeldUntilMs) continue;
      // Whoever has his turn may have found it in the state already, and be handing it out anew.
      if (queue->busy) queue->look = Instant();
      if (!queue->busy) queue->records.PutBack(one.offset());
    } else if (one.what() != streams::Settle::RELEASE) {
      queue->records.Remove(one.offset());
    }
  }
  // They were woken by the log, before this was known.
  Tell(streams::layout::PartitionName(partition));
  co_return reply;
}

}  // namespace coterie::node
