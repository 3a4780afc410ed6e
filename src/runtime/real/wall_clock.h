#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "base/time.h"

namespace coterie::runtime {

/// What somebody says about the discipline of the system's clock.
struct ClockDiscipline {
  bool synchronized = false;
  std::int64_t error_max_ns = 0;  ///< at the moment of asking; an NTP daemon keeps it small
};
/// By adjtimex: chrony, ntpd and systemd-timesyncd tell the kernel what they know.
ClockDiscipline AskKernel();

/// Two clocks, read together.
struct ClockReading {
  std::int64_t wall_ns = 0;
  std::int64_t monotonic_ns = 0;
};
ClockReading ReadClocks();

/// The system's date with an honest bound on its error. Asks for that once a second and whenever
/// the date has been set; in between the bound grows by the most that the kernel lets an
/// undisturbed clock stray.
class WallClock {
 public:
  using Ask = std::function<ClockDiscipline()>;
  explicit WallClock(Ask ask = AskKernel) : ask_(std::move(ask)) {}

  WallInterval Read() { return Read(ReadClocks()); }
  /// The same for given readings. Pure but for `ask`.
  WallInterval Read(ClockReading now);

 private:
  Ask ask_;
  bool asked_ = false;
  ClockReading asked_at_;
  ClockDiscipline discipline_;
};

}  // namespace coterie::runtime
