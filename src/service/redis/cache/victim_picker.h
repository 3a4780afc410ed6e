#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/random.h"
#include "model/redis/commands/access_table.h"

namespace coterie::redis::ordered {

/// Decides which of the keys that a scan passes are evicted. Neighbors in key order are often
/// equally hot, so keys are not compared with each other, but with a threshold that the access
/// table estimates for all keys. If a whole lap finds too few victims that way, the next one takes
/// its threshold from the keys that the lap has seen. Pure.
class VictimPicker {
 public:
  using Coldness = AccessTable::Coldness;

  /// `fraction` of the keys are expected to be as cold as `threshold`.
  void Aim(double fraction, Coldness threshold);
  /// Whether the next key of the lap is a victim.
  bool Picks(Coldness coldness);
  /// Returns how many keys the lap has seen.
  std::uint64_t EndLap();

 private:
  double fraction_ = 1;
  Coldness threshold_ = AccessTable::kUnknown;
  Coldness fallback_ = AccessTable::kUnknown;  // from the previous lap
  std::uint64_t seen_ = 0;
  std::uint64_t picked_ = 0;
  std::vector<Coldness> sample_;  // uniform, of the keys of this lap
  Random random_{1};
};

}  // namespace coterie::redis::ordered
