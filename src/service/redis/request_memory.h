#pragma once

// How a command's replies and intermediate values count in the node's memory budget.

#include <cstddef>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/status.h"
#include "model/redis/reply/reply.h"
#include "model/redis/reply/reply_limits.h"
#include "runtime/memory_budget.h"
#include "runtime/semaphore.h"
#include "runtime/task.h"

namespace coterie::redis {

/// Replies and intermediate values up to this size are never refused. The limit on connections
/// bounds their sum.
inline constexpr std::size_t kUnrefusedBytes = std::size_t{256} << 10;
/// The copies of a request that exist at once: as received, as arguments, and as a log entry.
inline constexpr std::size_t kRequestCopies = 3;

/// The account of the client that a command comes from. It can be copied to any reactor, but is
/// used only on its own.
struct RequestAccount {
  /// For the same request on the reactor of `there`.
  RequestAccount On(runtime::World& there) const {
    if (world == &there) return *this;
    return {.world = &there,
            .account = runtime::MemoryAccount(there, runtime::MemoryConsumer::kRedis),
            .exempt = exempt || large};
  }

  runtime::World* world = nullptr;  ///< null: it has no account yet
  std::optional<runtime::MemoryAccount> account = std::nullopt;
  /// It holds so much that no other account could exceed the budget beside it.
  bool large = false;
  /// The request was admitted to another account as a large one. Its memory is counted but never
  /// refused, because it would otherwise fail even when it is alone.
  bool exempt = false;
};

/// What one stage of a command holds. It costs nothing while that is at most kUnrefusedBytes.
class WorkingMemory {
 public:
  WorkingMemory(runtime::World& world, RequestAccount of) : world_(&world), of_(std::move(of)) {}

  /// Raises what it holds to `bytes`. Error kOverloaded (not applied).
  Status Reserve(std::size_t bytes) {
    if (bytes <= kUnrefusedBytes || bytes <= held_.bytes()) return Ok();
    Open();
    if (!of_.exempt && !held_.TryGrow(bytes - held_.bytes())) {
      refused_bytes_ = bytes;
      return held_.Refuse();
    }
    held_.Resize(bytes);
    return Ok();
  }
  /// The same for memory that cannot be dropped.
  void Count(std::size_t bytes) {
    if (bytes <= kUnrefusedBytes) return;
    Open();
    held_.Resize(bytes);
  }
  /// Whether Reserve has failed since the last AwaitTurn.
  bool refused() const { return refused_bytes_ != 0; }
  /// False while its account holds much: two such requests could wait for each other.
  bool MayWait() const { return !open_ || !of_.account->large(); }
  /// For a command that was refused(), has dropped what it read, and will start again. Releases all
  /// and waits for twice as much. It first waits for the head of `line`, if that is not null, and
  /// stays there until it is destroyed. Error kOverloaded (not applied).
  runtime::Task<Status> AwaitTurn(runtime::Semaphore* line, Instant deadline);
  /// Adds a reply to those that it holds. Without memory for it, one that has changed nothing
  /// (`read`) is replaced with the error.
  void Keep(std::string& reply, bool read, int protocol) {
    const Status reserved = Reserve(reply_bytes_ + reply.size());
    if (!reserved && read) {
      std::string().swap(reply);
      Reply(reply, protocol).Error(reserved.error());
    }
    reply_bytes_ += reply.size();
    Count(reply_bytes_);
  }

 private:
  void Open() {
    if (std::exchange(open_, true)) return;
    of_ = of_.On(*world_);
    held_ = runtime::Reservation(*of_.account);
  }

  runtime::World* world_;
  RequestAccount of_;
  runtime::Reservation held_;
  std::size_t reply_bytes_ = 0;
  std::size_t refused_bytes_ = 0;
  runtime::Semaphore::Permit turn_{nullptr, {0}};
  bool open_ = false;
};

/// Collects the replies to pipelined commands in order.
class PipelineReplies {
 public:
  PipelineReplies(runtime::World& world, RequestAccount of) : memory_(world, std::move(of)) {}

  void Add(std::string reply) {
    bytes_ += reply.size();
    replies_.push_back(std::move(reply));
    if (!room_) return;
    room_ = memory_.Reserve(bytes_);
    memory_.Count(bytes_);
  }
  /// If the replies are over kPipelineReplyBytesMax or the budget, adds an error for the next
  /// command and returns true: that command must not be run.
  bool RefuseIfFull() {
    if (bytes_ <= kPipelineReplyBytesMax && room_) return false;
    Reply(replies_.emplace_back()).Error(room_ ? PipelineTooLarge() : room_.error());
    return true;
  }
  std::size_t size() const { return replies_.size(); }
  std::vector<std::string> Take() { return std::move(replies_); }

 private:
  WorkingMemory memory_;
  Status room_ = Ok();
  std::vector<std::string> replies_;
  std::size_t bytes_ = 0;
};

}  // namespace coterie::redis
