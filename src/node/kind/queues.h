#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/status.h"
#include "base/time.h"
#include "node/kind/streams.h"
#include "runtime/task.h"

namespace coterie::runtime {
class Reservation;
}

namespace coterie::node {

/// Consumers that share a stream record by record, from any node. A queue is a name on a stream: it
/// begins to exist at the stream's first record when somebody receives from it. What one consumer
/// was given nobody else gets until it is settled, or its time is over. Errors everywhere:
/// ErrorCode::kNoStream, kNoLeader (not applied), kTimedOut, kLeaderChanged (perhaps unknown).
class Queues {
 public:
  virtual ~Queues() = default;

  struct Queue {
    std::string stream;
    std::string name;
  };
  struct Message {
    std::uint32_t partition = 0;
    std::int64_t offset = 0;
    std::uint64_t receipt = 0;  ///< proves to Settle that it is still this consumer's
    std::uint32_t deliveries = 0;
    std::string reason{};  ///< of a dead letter
    std::string record{};  ///< a batch of this one, uncompressed; "": it is there no more
  };
  struct Wish {
    std::uint32_t max = 1;  ///< up to 500
    Duration lock = 30s;    ///< so long nobody else gets them
    /// What was given so often and not settled is a dead letter.
    std::uint32_t deliveries_max = 5;
    Duration delay{};                         ///< since a record came, before anybody is given it
    std::vector<std::uint32_t> partitions{};  ///< only of these; none: of all
    /// Empty at the call. It holds the memory of the messages and their response afterwards, and
    /// none during a wait. Fewer messages are returned while memory is short.
    runtime::Reservation* memory = nullptr;
    std::string_view door = "queues";  ///< for metrics; a constant
  };
  /// Answers as soon as there is any, or with none at `until`. If its awaiter goes before, it has
  /// been given nothing.
  virtual runtime::Task<Result<std::vector<Message>>> Receive(Queue queue, Wish wish, Instant until,
                                                              Instant deadline) = 0;

  enum class Do : std::uint8_t {
    kAccept,   ///< it is done
    kRelease,  ///< somebody else is to have it, after `time`
    kReject,   ///< nobody can do it: it becomes a dead letter
    kRenew,    ///< it is worked on for `time` more
  };
  struct Settlement {
    std::uint32_t partition = 0;
    std::int64_t offset = 0;
    std::uint64_t receipt = 0;
    Do what = Do::kAccept;
    Duration time{};
    std::string reason{};
  };
  /// Answers those that were not, or no more, who asked's: their time was over.
  virtual runtime::Task<Result<std::vector<Settlement>>> Settle(Queue queue,
                                                                std::vector<Settlement> all,
                                                                Instant deadline) = 0;

  /// Records of a stream from `from` on, up to `bytes`, of whoever leads: it waits until there are
  /// some, or `until` comes. Only those that are committed. An offset that is not there is taken
  /// for the nearest that is.
  virtual runtime::Task<Result<Streams::Read>> Follow(StreamPartition partition, std::int64_t from,
                                                      std::size_t bytes, Instant until,
                                                      Instant deadline) = 0;

  struct State {
    std::string name;
    std::int64_t waiting = 0;  ///< records that nobody was given yet
    std::uint64_t given = 0;   ///< and not settled
    std::uint64_t dead = 0;
    std::uint64_t postponed = 0;  ///< records that nobody is to be given yet
    struct Part {
      std::int64_t first = 0;  ///< of the offsets that are not done, but for postponed ones
      std::int64_t left = 0;   ///< so many records are not done
    };
    std::vector<Part> parts{};  ///< of each partition
  };
  /// Those that consume the stream; and `also`, if it is not "", from which nobody may have
  /// received yet.
  virtual runtime::Task<Result<std::vector<State>>> All(std::string stream, Instant deadline,
                                                        std::string_view also) = 0;
  /// Some dead letters, at most a hundred of each partition.
  virtual runtime::Task<Result<std::vector<Message>>> Dead(Queue queue, Instant deadline) = 0;
  /// Has dead letters given once more, as if they never had been: all that there is room for.
  /// Answers how many.
  virtual runtime::Task<Result<std::uint64_t>> Redrive(Queue queue, Instant deadline) = 0;
  static constexpr std::int64_t kEnd = INT64_MAX;
  /// As kEnd, but a queue that has a position in the partition keeps it.
  static constexpr std::int64_t kEndIfNew = INT64_MIN;
  /// Has it begin anew at an offset of a partition, or the nearest that is there, as if nobody had
  /// been given anything: dead letters go, too. -1: it is forgotten. Errors besides: kUnimplemented
  /// (it keeps the order of keys, and `to` is not kEnd).
  virtual runtime::Task<Status> Move(Queue queue, std::uint32_t partition, std::int64_t to,
                                     Instant deadline) = 0;
};

}  // namespace coterie::node
