#pragma once

#include <string>
#include <utility>

#include "node/kind/ranges.h"

namespace coterie::node {

/// Implemented by the transactions of Ranges::Run and Ranges::Begin.
class ReclaimingTransaction {
 public:
  virtual ~ReclaimingTransaction() = default;
  virtual void AllowWhenFull(std::string prefix) = 0;
};

/// The transaction's puts of keys with this prefix are part of a deletion, so neither a full disk
/// nor a quota refuses them. Its other puts are refused as usual, and the transaction with them.
/// For small records only, since they use up the disk's reserve.
inline void AllowWhenFull(RangeTransaction& transaction, std::string prefix = "") {
  if (auto* const reclaiming = dynamic_cast<ReclaimingTransaction*>(&transaction))
    reclaiming->AllowWhenFull(std::move(prefix));
}

}  // namespace coterie::node
