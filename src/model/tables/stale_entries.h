#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "clock/dot.h"
#include "model/tables/requests.h"
#include "storage/engine.h"

namespace coterie::tables {

/// Checks the entries of a view or index against their rows, which are in the same shard. It lives
/// for one read.
///
/// An entry's cell is stale if the row has a newer cell in its place, or a deletion that covers it.
/// No later mutation undoes that. A missing row proves nothing, since a repair can bring an entry
/// before its row.
class StaleEntries {
 public:
  /// Only the mutations in `trusted` count, and this replica must have all of each: one that writes
  /// the same value again also renews the entry. Those that it relies on are added to `used`. All
  /// outlive it.
  StaleEntries(const storage::Engine& engine, const std::string& shard, const EntrySource& source,
               const clock::VersionVector& trusted, clock::VersionVector& used)
      : engine_(engine), shard_(shard), source_(source), trusted_(trusted), used_(used) {}

  /// False also if the row cannot be read.
  bool IsStale(const RecordKey& entry, std::uint32_t field, Timestamp written);
  /// Its work so far, in the steps of a Cursor.
  std::size_t steps() const { return steps_; }
  /// It found stale cells and then missed the cache, so the read should end rather than restart.
  bool interrupted() const { return interrupted_; }

 private:
  /// Empty if the record is absent or cannot be read.
  std::string FieldsOf(const std::string& key);
  bool Supersedes(std::string_view fields, std::uint32_t id, Timestamp written);
  /// By a deletion of the partition or of a range.
  bool IsCovered(std::string_view partition, std::string_view clustering, Timestamp written);
  void NoteFailure();

  const storage::Engine& engine_;
  const std::string& shard_;
  const EntrySource& source_;
  const clock::VersionVector& trusted_;
  clock::VersionVector& used_;
  std::size_t steps_ = 0;
  bool found_ = false;
  bool failed_ = false;
  bool interrupted_ = false;
};

}  // namespace coterie::tables
