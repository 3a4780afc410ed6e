#pragma once

#include <string>

#include "model/redis/keys/key_record.h"

namespace coterie::redis::ordered {

/// Stores the records of a new collection ahead of its large transaction's commit, so that the
/// transaction need not hold them. Until that commit their identity is marked as dropped: no key
/// leads to them, and they are purged if it never happens.
///
/// Every call may suspend the fiber. A failure becomes the transaction's error.
class Prewriter {
 public:
  virtual ~Prewriter() = default;

  /// Begins a collection. One that was not finished stays garbage.
  virtual void Begin(const Identity& owner) = 0;
  /// Requires: `record` belongs to the owner, and comes once.
  virtual void Put(std::string record, std::string value) = 0;
  /// From now on the transaction reads the records as stored ones, and its commit erases the mark.
  virtual void Finish() = 0;
};

}  // namespace coterie::redis::ordered
