#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "door/queues/message.h"
#include "door/queues/receive_attempts.h"
#include "model/streams/records.h"
#include "node/kind/queues.h"
#include "node/kind/streams.h"
#include "node/route/queue_rules.h"
#include "runtime/memory_budget.h"
#include "runtime/world.h"

namespace coterie::door::queues {

/// Each of this door's queues is the stream of its name, and on that this one of its queues: what
/// Kafka's clients write there is received here, and the other way round.
using node::OwnQueueOf;
/// Of a queue that is made here: as many logs are written to at once.
inline constexpr std::uint32_t kPartitions = 4;
inline constexpr std::uint32_t kReceivedMax = 500;

struct NewMessage {
  std::string_view body;
  std::optional<std::string_view> key{};  ///< messages of one key are in one partition
  streams::Headers headers{};
  Duration delay{};            ///< before anybody is given it
  std::uint32_t priority = 0;  ///< the greater the sooner, where a stream has several
};

/// Whether a queue with so many partitions can have issued the receipt.
bool IsReceipt(std::string_view receipt, std::uint32_t partitions);

/// What both protocols of the door do with queues. Errors: of node::Streams and node::Queues.
class Messages {
 public:
  /// All outlive it.
  Messages(runtime::World& world, node::Streams& streams, node::Queues& queues)
      : world_(world), streams_(streams), queues_(queues) {}

  /// Durable on a quorum, all of them or none; answers their ids. They go where the first one's key
  /// and priority say. With a name (`once`) they are stored once within five minutes, and answered
  /// as they were then; the same name is for as many messages. What they view is used before it
  /// suspends.
  runtime::Task<Result<std::vector<std::string>>> Send(std::string queue,
                                                       std::span<const NewMessage> messages,
                                                       Instant deadline,
                                                       std::string_view once = {});

  /// What is not said is as the queue's settings have it (model/streams/settings.h).
  struct Wish {
    std::uint32_t max = 1;
    std::optional<Duration> lock;
    std::optional<Duration> wait;
    /// A receive that repeats this ID at the same node within five minutes gets the same messages
    /// with renewed locks, unless one of them was settled or delivered again. "": none.
    std::string attempt{};
    runtime::Reservation* memory = nullptr;  ///< as node::Queues::Wish::memory
  };
  runtime::Task<Result<std::vector<Message>>> Receive(std::string queue, Wish wish,
                                                      Instant deadline);

  struct Settlement {
    std::string receipt;
    node::Queues::Do what = node::Queues::Do::kAccept;
    Duration time{};
    std::string reason{};
  };
  /// Answers the receipts that are void by now. Error besides: kInvalidArgument, a receipt is none.
  runtime::Task<Result<std::vector<std::string>>> Settle(std::string queue,
                                                         std::vector<Settlement> all,
                                                         Instant deadline);

  runtime::Task<Result<std::vector<Message>>> Dead(std::string queue, Instant deadline);
  runtime::Task<Result<std::uint64_t>> Redrive(std::string queue, Instant deadline);
  /// How much waits, is given, and is dead.
  runtime::Task<Result<node::Queues::State>> StateOf(std::string queue, Instant deadline);

  /// Logs that a Policy kept a message out, at most once in 10 s: its sender is not told.
  void WarnOfPolicyRefusal(std::string_view target_arn, std::string_view sender_arn);

 private:
  /// Renews the locks; false if one of the receipts is void.
  runtime::Task<Result<bool>> Renew(std::string queue, const std::vector<Message>* messages,
                                    Duration lock, Instant deadline);

  runtime::World& world_;
  node::Streams& streams_;
  node::Queues& queues_;
  ReceiveAttempts attempts_;
  Instant next_policy_warning_{};
  std::uint32_t next_ = 0;  // which partition has its turn
};

}  // namespace coterie::door::queues
