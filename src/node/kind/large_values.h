#pragma once

#include "node/kind/ranges.h"

namespace coterie::node {

/// What a RangeTransaction offers to those who write rows of tables.
class LargeValues {
 public:
  virtual ~LargeValues() = default;
  /// From version 10 on, raises the limit on a key with its value from 1 MiB to 3 MiB.
  virtual void AllowLargeValues() = 0;
};

inline void AllowLargeValues(RangeTransaction* transaction) {
  if (auto* const large = dynamic_cast<LargeValues*>(transaction)) large->AllowLargeValues();
}

}  // namespace coterie::node
