#pragma once

#include <cstddef>
#include <cstdint>

#include "base/ids.h"
#include "base/knob.h"
#include "base/time.h"
#include "runtime/executor.h"
#include "runtime/sync.h"

namespace coterie::node {

/// Decides when the leaders of one reactor start their read rounds. Rounds that start together and
/// go to the same follower share one write to its socket, one wake-up and one response.
///
/// A round waits while requests keep arriving, and while the previous start's rounds are in flight,
/// but never for longer than `DelayMax`. This only delays rounds: each group still confirms its own
/// leader, after its readers have arrived.
class ReadScheduler final : private runtime::Timer, private runtime::Runnable {
 public:
  explicit ReadScheduler(runtime::Executor& executor) : executor_(executor), start_(executor) {}

  /// Followers that respond within this time count as near.
  static Duration DelayMax() {
    static constexpr Knob kDelayUs("raft.read_delay_us", 500, 10);
    return std::chrono::microseconds(kDelayUs.value());
  }

  /// A reader has joined a round that has not started.
  void NoteReader() { ++readers_; }
  /// `co_await AwaitStart()` resumes all waiting groups in the same event-loop iteration.
  auto AwaitStart() {
    if (!start_.has_waiters()) BeginGathering();
    return start_.Wait();
  }

  /// A round to near followers, for which the next start waits.
  class InFlight {
   public:
    explicit InFlight(ReadScheduler& scheduler);
    InFlight(const InFlight&) = delete;
    InFlight& operator=(const InFlight&) = delete;
    ~InFlight();

   private:
    ReadScheduler& scheduler_;
    const std::uint64_t start_number_;
  };

  /// The near follower that last confirmed a round on its own; 0: none has.
  NodeId follower() const { return follower_; }
  void set_follower(NodeId follower) { follower_ = follower; }

 private:
  void BeginGathering();
  void Fire() override;
  void Run() override;

  runtime::Executor& executor_;
  runtime::Notification start_;
  std::uint64_t starts_ = 0;
  std::size_t in_flight_ = 0;  // of the last start only, so that a stuck round delays one start
  Instant started_at_{};
  Instant gathering_since_{};
  std::size_t readers_ = 0;
  std::size_t readers_before_poll_ = 0;
  NodeId follower_;
};

}  // namespace coterie::node
