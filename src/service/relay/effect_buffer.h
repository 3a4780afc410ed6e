#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/random.h"
#include "clock/hybrid.h"
#include "coterie/effects.pb.h"

namespace coterie::relay {

/// The effects of an open transaction that are not yet among its writes. Most transactions thus
/// write one row for all of them. Its owner writes the rows that it gives.
class EffectBuffer {
 public:
  struct Row {
    std::string key;
    std::string value;
  };

  EffectBuffer(Random& random, clock::HybridTime now);

  void Add(effects::Effect effect);
  /// Whether TakeChunk is due.
  bool is_full() const;
  /// Also to be called before each savepoint. Nullopt: it is empty.
  std::optional<Row> TakeChunk();
  /// For a rollback to any savepoint: all that it holds is newer than that.
  void DropUnwritten();
  /// To be called once, directly before the commit. Nullopt: the transaction has no effects.
  std::optional<Row> TakeCommit(clock::HybridTime now);

  /// Random, and constant for the transaction.
  std::uint64_t seed() const { return seed_; }
  bool has_chunks() const { return chunks_ > 0; }
  /// Whether it has consumed a record or acknowledged a message, also before a rollback.
  bool has_consumed() const { return has_consumed_; }
  /// Of all that was added, including what was rolled back.
  std::uint64_t total_bytes() const { return total_bytes_; }
  /// "": TakeCommit has given no row.
  const std::string& commit_key() const { return commit_key_; }
  /// Empty if there are too many to list.
  std::vector<std::string> destinations() const;

  /// The transaction may have moved a group's offset backward, so committed offsets mislead it.
  bool has_sought = false;

 private:
  const std::uint64_t seed_;
  const clock::HybridTime began_;
  std::string id_;
  effects::Pending pending_;
  std::size_t pending_bytes_ = 0;
  std::uint64_t total_bytes_ = 0;
  std::uint64_t chunks_ = 0;
  bool has_consumed_ = false;
  std::set<std::string> destinations_;
  std::string commit_key_;
};

}  // namespace coterie::relay
