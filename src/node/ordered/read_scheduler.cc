#include "node/ordered/read_scheduler.h"

#include <utility>

namespace coterie::node {

ReadScheduler::InFlight::InFlight(ReadScheduler& scheduler)
    : scheduler_(scheduler), start_number_(scheduler.starts_) {
  ++scheduler_.in_flight_;
}

ReadScheduler::InFlight::~InFlight() {
  if (start_number_ != scheduler_.starts_) return;
  COT_ASSERT(scheduler_.in_flight_ > 0);
  if (--scheduler_.in_flight_ == 0 && scheduler_.start_.has_waiters())
    scheduler_.executor_.Arm(scheduler_, scheduler_.executor_.Now());
}

// A timer that is due fires only after the sockets have been polled.
void ReadScheduler::BeginGathering() {
  gathering_since_ = executor_.Now();
  readers_before_poll_ = readers_;
  executor_.Arm(*this, gathering_since_);
}

// The connections that the poll has woken are queued already, so their readers arrive before Run.
void ReadScheduler::Fire() {
  if (!linked()) executor_.Post(*this);
}

void ReadScheduler::Run() {
  // A larger round saves little, and leaves the reactor without work while it is in flight.
  static constexpr Knob kEnoughReaders("raft.read_batch", 8);
  if (!start_.has_waiters()) return;
  const Instant now = executor_.Now();
  const Instant limit = gathering_since_ + DelayMax();
  if (const Instant overdue = started_at_ + DelayMax(); in_flight_ > 0 && now < overdue)
    return executor_.Arm(*this, overdue);
  const bool arriving = std::exchange(readers_before_poll_, readers_) != readers_;
  if (arriving && readers_ < kEnoughReaders.value() && now < limit)
    return executor_.Arm(*this, now);
  executor_.Disarm(*this);
  ++starts_;
  started_at_ = now;
  in_flight_ = readers_ = 0;
  start_.NotifyAll();
}

}  // namespace coterie::node
