#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/status.h"
#include "model/kv/layout.h"
#include "model/kv/redis_model.h"

namespace coterie::kv {

struct StoreState;

/// What the Redis model stores beside layout::Meta, and always in the same batch.
struct RedisMeta {
  Revision since = 0;            ///< the revision of the switch; 0: the store has the etcd model
  Revision history_renewed = 0;  ///< the revision of the last KeepHistory; 0: no history is kept
  std::uint64_t last_effects = 0;
  bool counted = false;  ///< false: `totals` has only the changes since the count began
  RecordTotals totals;
  RecordTotals unfinished;  ///< the changes above the store's revision
};
inline constexpr std::string_view kRedisMetaRecord = "mredis";
std::string EncodeRedisMeta(const RedisMeta& meta);
/// Loads what the Redis model adds to a state whose other parts are loaded.
Status LoadRedisModel(StoreState& state);

/// A checkpoint in progress. It writes the versions that were current when it began, and then the
/// two meta records of that moment, which make them the state that Load finds.
struct PendingCheckpoint {
  layout::Meta meta;
  std::string redis_meta;
  std::string next;  ///< the least dirty record that it has not passed
};
/// As CheckpointSome; it also goes on until it has written `bytes_min`.
Result<bool> AdvanceCheckpoint(StoreState& state, std::size_t records_max, std::size_t bytes_min);

/// The count of what a store held when it was switched. Each replica counts by itself.
struct PendingCount {
  Revision revision = 0;
  std::shared_ptr<const void> pin;
  std::string next;
  RecordTotals totals;
};
/// Requires: the store is not counted.
Status CountSome(StoreState& state, std::size_t records_max);

/// See PinRevision.
std::shared_ptr<const void> Pin(StoreState& state);

}  // namespace coterie::kv
