#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/status.h"
#include "model/kv/layout.h"
#include "model/kv/pending.h"

// In the Redis model, every version that goes to the engine is named in a version list of the same
// batch, together with the version that it replaces. The lists serve twice: purging deletes what
// was replaced, and loading deletes what was written after the last complete checkpoint.
namespace coterie::kv {

struct StoreState;

/// The lists in the engine. A list's stamp is at least the revision of each of its versions, and
/// stamps do not decrease from one list to the next.
struct VersionLists {
  std::uint64_t first = 0;
  std::uint64_t end = 0;
  Revision first_stamp = 0;  ///< a lower bound
  Revision last_stamp = 0;
};

/// Adds versions and their lists to a batch.
class VersionWriter {
 public:
  VersionWriter(StoreState& state, Pending& batch) : state_(state), batch_(batch) {}

  /// `replaced`: see ResidentRecord::stored.
  void Write(std::string_view key, const Head& head, std::string_view value, Revision replaced);
  /// Must be called before the batch is written.
  void EndList();

 private:
  StoreState& state_;
  Pending& batch_;
  std::string entries_;
  std::size_t entry_count_ = 0;
  Revision newest_ = 0;
};

/// Finds the lists, and deletes the versions that are newer than `revision`.
Status LoadVersionLists(StoreState& state, Revision revision);
/// For a batch that deletes all versions.
void DropVersionLists(StoreState& state, storage::Batch& batch);
/// Deletes what about `records_max` versions of revisions up to `upto` have replaced. True: there
/// is more. A cache miss leaves everything as it was.
Result<bool> PurgeVersionLists(StoreState& state, Revision upto, std::size_t records_max);

}  // namespace coterie::kv
