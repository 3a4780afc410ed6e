#include "verify/workloads/queue.h"

#include <gtest/gtest.h>
#include <list>
#include <set>
#include <utility>
#include "verify/testing/simulated_run.h"

namespace coterie::verify {
namespace {

using check::QueueOrder;

enum class QueueDefect : std::uint8_t {
  kNone,
  kDropSend,
  kDropReleased,
  kIgnoreDelete,
  kIgnoreLock,
  kIgnoreDeduplication,
  kStoreTwice,
  kStoreFailed,
  kSwap,
};

/// A queue in memory, behind a network that loses requests and responses and delays some requests
/// for longer than a lock. It has its defect once.
class MemoryQueue final : public Driver {
 public:
  MemoryQueue(runtime::World& world, bool fifo, QueueDefect defect)
      : world_(world),
        fifo_(fifo),
        defect_(defect),
        due_(world.Now() + (1s * static_cast<int>(1 + world.random().Below(25)))) {}

  Task<Status> SetUp() override { co_return Ok(); }
  Task<Status> TearDown() override { co_return Ok(); }
  Task<Result<std::unique_ptr<Connection>>> Connect(std::size_t, std::size_t) override {
    co_return std::make_unique<Link>(*this);
  }

 private:
  struct Link final : Connection {
    explicit Link(MemoryQueue& server) : queue(server) {}
    Task<Status> Execute(check::Call* call) override { return queue.Execute(call->actions.data()); }
    MemoryQueue& queue;
  };
  struct Message {
    std::int64_t value = 0;
    std::string group{};
    std::int64_t receipt = 0;
    Instant locked_until{};
    Instant sent{};
  };

  /// A defect that a lost response hides would not be one that a client can observe.
  bool Plant(QueueDefect defect) {
    if (defect != defect_ || !responds_ || world_.Now() < due_) return false;
    defect_ = QueueDefect::kNone;
    return true;
  }

  Task<void> Travel() {
    Random& random = world_.random();
    const Duration delay =
        random.Chance(0.0005) ? 4s : 100us * static_cast<int>(1 + random.Below(30));
    co_await runtime::Sleep(world_.executor(), delay);
  }

  Task<Status> Execute(check::Action* action) {
    co_await Travel();
    responds_ = true;
    if (world_.random().Chance(0.02)) {
      if (action->f == "send" && !fifo_ && Plant(QueueDefect::kStoreFailed)) Send(*action);
      co_return Fail(ErrorCode::kNoLeader);
    }
    if (world_.random().Chance(0.005)) co_return FailUnknown(ErrorCode::kTimedOut, "request");
    const bool responds = responds_ = !world_.random().Chance(0.005);
    check::Action result = *action;
    if (action->f == "send") Send(*action);
    if (action->f == "receive") Receive(&result);
    if (action->f == "delete" || action->f == "release") Settle(*action);
    if (action->f == "count") result.value = std::ssize(messages_);
    co_await Travel();
    if (!responds) co_return FailUnknown(ErrorCode::kTimedOut, "response");
    *action = std::move(result);
    co_return Ok();
  }

  std::ptrdiff_t Available() const {
    return std::ranges::count_if(
        messages_, [this](const Message& one) { return one.locked_until <= world_.Now(); });
  }

  void Send(const check::Action& send) {
    if (send.position && !ids_.insert(*send.position).second &&
        !Plant(QueueDefect::kIgnoreDeduplication))
      return;
    if (Plant(QueueDefect::kDropSend)) return;
    const Message message{.value = *send.value, .group = send.key, .sent = world_.Now()};
    // Copies that arrive in different responses are reported as another kind of anomaly.
    if (Available() < 3 && Plant(QueueDefect::kStoreTwice)) messages_.push_back(message);
    // The client of the earlier message has its acknowledgement by now.
    const auto earlier = std::ranges::find_if(messages_, [&](const Message& one) {
      return one.group == send.key && one.receipt == 0 && one.sent + 10ms < world_.Now();
    });
    const bool swap = earlier != messages_.end() && Plant(QueueDefect::kSwap);
    messages_.insert(swap ? earlier : messages_.end(), message);
  }

  void Receive(check::Action* receive) {
    std::set<std::string> blocked;
    for (const Message& message : messages_) {
      if (fifo_ && message.locked_until > world_.Now()) blocked.insert(message.group);
    }
    for (Message& message : messages_) {
      if (std::ssize(receive->values) == kQueueReceiveMax) break;
      const bool just_locked = message.locked_until > world_.Now() + kQueueLock - 1ms;
      const bool locked = message.locked_until > world_.Now() || blocked.contains(message.group);
      if (locked && !(just_locked && Plant(QueueDefect::kIgnoreLock))) continue;
      message.receipt = ++last_receipt_;
      message.locked_until = world_.Now() + kQueueLock;
      receive->values.push_back(message.value);
      receive->positions.push_back(message.receipt);
    }
  }

  void Settle(const check::Action& action) {
    const auto message = std::ranges::find(messages_, *action.position, &Message::receipt);
    if (message == messages_.end()) return;
    if (action.f == "delete" ? !Plant(QueueDefect::kIgnoreDelete)
                             : Plant(QueueDefect::kDropReleased)) {
      messages_.erase(message);
    } else if (action.f == "release") {
      message->receipt = -1;
      message->locked_until = {};
    }
  }

  runtime::World& world_;
  const bool fifo_;
  QueueDefect defect_;
  const Instant due_;
  bool responds_ = true;
  std::list<Message> messages_;
  std::set<std::int64_t> ids_;
  std::int64_t last_receipt_ = 0;
};

testing::WorkloadFactory QueueWith(QueueOrder order, QueueDefect defect = QueueDefect::kNone) {
  return [=](runtime::World& world) {
    return QueueWorkload(std::make_unique<MemoryQueue>(world, order == QueueOrder::kFifo, defect),
                         {.order = order});
  };
}

TEST(VerifyQueueLong, RaisesNoFalseAlarm) {
  testing::ExpectNoFalseAlarm(QueueWith(QueueOrder::kNone));
  testing::ExpectNoFalseAlarm(QueueWith(QueueOrder::kFifo));
}

TEST(VerifyQueue, FindsEachAnomalyOfAStandardQueue) {
  testing::ExpectFound("lost", QueueWith(QueueOrder::kNone, QueueDefect::kDropSend));
  testing::ExpectFound("lost", QueueWith(QueueOrder::kNone, QueueDefect::kDropReleased));
  testing::ExpectFound("redelivered", QueueWith(QueueOrder::kNone, QueueDefect::kIgnoreDelete));
  testing::ExpectFound("two-holders", QueueWith(QueueOrder::kNone, QueueDefect::kIgnoreLock));
  testing::ExpectFound("duplicate", QueueWith(QueueOrder::kNone, QueueDefect::kStoreTwice));
  testing::ExpectFound("phantom", QueueWith(QueueOrder::kNone, QueueDefect::kStoreFailed));
}

TEST(VerifyQueue, FindsEachAnomalyOfAFifoQueue) {
  testing::ExpectFound("lost", QueueWith(QueueOrder::kFifo, QueueDefect::kDropSend));
  testing::ExpectFound("redelivered", QueueWith(QueueOrder::kFifo, QueueDefect::kIgnoreDelete));
  testing::ExpectFound("two-holders", QueueWith(QueueOrder::kFifo, QueueDefect::kIgnoreLock));
  testing::ExpectFound("duplicate",
                       QueueWith(QueueOrder::kFifo, QueueDefect::kIgnoreDeduplication));
  testing::ExpectFound("reordered", QueueWith(QueueOrder::kFifo, QueueDefect::kSwap));
}

}  // namespace
}  // namespace coterie::verify
