#pragma once

#include <algorithm>
#include <cstddef>

#include "base/time.h"
#include "runtime/waits.h"

// A long poll waits because its client asks it to, so that time is not latency. A request's Waits
// account for every moment since the clock's epoch; the time of long polls is what they leave out.
// That way it follows the request from reactor to reactor.
namespace coterie::runtime {

/// The request has waited for `waited` at its client's wish. `waits` may be null.
inline void NoteLongPoll(Waits* waits, Duration waited) {
  if (waits == nullptr || waited <= Duration::zero()) return;
  Waits deduction;
  deduction.Begin(Waits::For::kNothing, Instant() - waited);
  waits->Add(deduction);
}

/// The time from `arrived` to `now`, less what NoteLongPoll has noted in `waits`.
inline Duration LatencyOf(Waits waits, Instant arrived, Instant now) {
  waits.Begin(Waits::For::kNothing, now);
  Duration polled = now - Instant();
  for (std::size_t i = 0; i < Waits::kKinds; ++i)
    polled -= waits.SpentOn(static_cast<Waits::For>(i));
  return std::max(now - arrived - std::max(polled, Duration::zero()), Duration::zero());
}

}  // namespace coterie::runtime
