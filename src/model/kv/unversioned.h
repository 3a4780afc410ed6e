#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "model/kv/layout.h"
#include "model/kv/resident_table.h"
#include "storage/engine.h"

// A checkpoint normally overwrites one engine record for each key. That record
// is named like a version of revision 0, so it sorts behind any versions that are written later,
// and its value begins with its true revision.
namespace coterie::kv {

inline std::string UnversionedRecord(std::string_view key) { return layout::KeyRecord(key, 0); }
/// Parses a key record of either form.
std::optional<layout::ParsedVersion> ParseStoredVersion(std::string_view record,
                                                        std::string_view value);

/// Tells from the revision of a stored version which forms it may have, without a read.
struct StoredForms {
  Revision unversioned_upto = 0;  ///< of the last checkpoint without versions
  Revision versioned_upto = 0;    ///< no version after this was written before that checkpoint

  bool MayBeUnversioned(Revision mod) const { return mod <= unversioned_upto; }
  bool MayBeVersioned(Revision mod) const {
    return mod <= versioned_upto || mod > unversioned_upto;
  }
};
Result<StoredForms> LoadStoredForms(const storage::Engine& engine);

/// What a checkpoint without versions writes. It points into the table, whose pinned versions do
/// not change, so that another thread can sort and encode them.
struct CheckpointImage {
  struct Change {
    const ResidentRecord* record;
    const ResidentVersion* version;
    Revision replaced;  ///< see ResidentRecord::stored
  };
  std::shared_ptr<const ResidentTable> table;
  std::vector<Change> changes;
  std::size_t bytes = 0;
  StoredForms before;
  StoredForms after;
  std::string meta;
  std::string redis_meta;
};
storage::SortedRecords RecordsOf(CheckpointImage image);

}  // namespace coterie::kv
