#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "model/kv/layout.h"
#include "model/kv/redis_model.h"
#include "model/kv/unversioned.h"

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
  bool versioned = false;
  // Without versions, it gathers an image, has it ingested, and then marks the records as stored.
  std::optional<CheckpointImage> image = {};
  const ResidentRecord* gathered = nullptr;  ///< the last one
  std::unique_ptr<storage::Ingestion> ingestion = {};
};
struct CheckpointStep {
  std::size_t records_max = 0;
  std::size_t bytes_min = 0;  ///< it goes on until it has passed so many bytes too
  bool blocks = false;        ///< it writes a batch where it would begin an ingestion
};
/// As CheckpointSome.
Result<bool> AdvanceCheckpoint(StoreState& state, const CheckpointStep& step);
/// See IsCheckpointDue.
bool NeedsCheckpoint(const StoreState& state);
/// After Writer::Clear: replaces all records of the engine by those of the table, in one batch.
Status CheckpointCleared(StoreState& state);

/// The pins of a store's readers and of its checkpoint.
class StorePins final : public VersionPins {
 public:
  /// With `current`, the store's revision is pinned too.
  StorePins(const StoreState& state, bool current) : state_(state), current_(current) {}
  bool Holds(const ResidentVersion& version, Revision replaced_at) const override;

 private:
  const StoreState& state_;
  const bool current_;
};
/// The oldest revision that a reader needs of the engine as it is now; INT64_MAX: none.
Revision OldestPin(const StoreState& state);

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
