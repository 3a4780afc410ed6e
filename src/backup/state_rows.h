#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "backup/manifest.h"
#include "base/status.h"
#include "storage/backup_block.h"

// An archive is a sequence of windows, each of which ends with an ArchivedMoment. The rows of
// streams, events and tables that change in place are read whole in each window, and stored as
// differences. Pure.
namespace coterie::cli {

using RecordSink = std::function<Status(const storage::BackupRecord& record)>;

/// Behind writes: a keyspace was so at `at`, and without them at `before`.
struct ArchivedMoment {
  std::uint64_t before_ms = 0;
  BackupMoment at{};
};
std::string EncodeMoment(const ArchivedMoment& moment);
std::optional<ArchivedMoment> DecodeMoment(std::string_view bytes);

/// Finds the rows that differ from the last window. Its first window has all rows.
class StateDiff {
 public:
  /// Forgets the rows of an unfinished window.
  void Restart();
  /// A later row with the same key replaces an earlier one.
  void Add(std::string key, const storage::BackupRecord& record);
  bool has_rows() const { return !seen_.empty(); }
  /// Writes the differences.
  Status Finish(const RecordSink& sink);

 private:
  std::optional<std::map<std::string, std::uint64_t>> written_;  // hashes
  std::map<std::string, std::uint64_t> seen_;
  std::map<std::string, std::string> changed_;  // as kStateRow
};

struct StateRow {
  storage::BackupKind kind{};
  std::string bytes;
  storage::BackupRecord record(bool passing = false) const { return {kind, passing, bytes}; }
  friend bool operator==(const StateRow&, const StateRow&) = default;
};
using StateRows = std::map<std::string, StateRow, std::less<>>;

/// The rows as of the last window that ended by a given time.
class StateUntil {
 public:
  StateUntil(StateRows base, std::uint64_t until_ms) : rows_(std::move(base)), at_ms_(until_ms) {}

  /// The next record of the archive. False: all that counts was taken. Error kMalformed.
  Result<bool> Take(const storage::BackupRecord& record);

  const StateRows& rows() const { return rows_; }
  std::uint64_t windows() const { return windows_; }
  /// Those windows have everything that was acknowledged before this time.
  std::uint64_t at_ms() const { return at_ms_; }
  /// Whether the window that spans the given time changes a row.
  bool changes_next() const { return changes_next_; }

 private:
  void Apply(StateRows& rows) const;

  StateRows rows_;
  std::map<std::string, std::optional<StateRow>> pending_;
  bool reset_ = false;
  std::uint64_t windows_ = 0;
  std::uint64_t at_ms_;
  bool changes_next_ = false;
};

}  // namespace coterie::cli
