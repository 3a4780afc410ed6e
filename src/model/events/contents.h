#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "coterie/events.pb.h"
#include "storage/backup_block.h"
#include "storage/engine.h"

namespace coterie::events {

/// Reads all rows of a keyspace of events as a backup has them, in steps: each a record of its key
/// and its value, behind their lengths. What somebody has of a subscription is free in them; the
/// log's own place is left out. Each event and each place is a row of its own, however it is
/// stored, so a backup can be restored into a cluster of any version.
class ContentsReader {
 public:
  /// Neither may change, and both outlive it. `view` null: the latest state.
  ContentsReader(const storage::Engine& engine, const storage::ReadView* view)
      : engine_(engine), view_(view) {}

  /// Leaves out the events up to this position, and the rows that follow from events: their places
  /// and IDs. Before the first read.
  void SkipEventsTo(std::uint64_t position) { skipped_ = position; }

  /// `key`: of events, which one it is, for people; else "".
  using Visit = std::function<void(std::string_view key, const storage::BackupRecord& record)>;
  /// Goes on over some rows, for about a millisecond; false: that was all. Errors: kCorruptState,
  /// kIo.
  Result<bool> ReadSome(const Visit& visit);

 private:
  /// Visits the rows of one engine record, and returns how many it has.
  Result<std::size_t> VisitRecord(std::string_view key, std::string_view value, const Visit& visit);
  Status VisitRow(std::string_view key, std::string_view stored, const Visit& visit);
  /// False: it will be let go by itself.
  Result<bool> Stays(const Event& event);
  /// Where to continue if this row is left out; "": it is not.
  std::string KeyAfterSkipped(std::string_view key) const;

  const storage::Engine& engine_;
  const storage::ReadView* const view_;
  std::optional<std::uint64_t> skipped_;
  std::string next_;  // the row to go on at
  std::map<std::string, StreamRecord> streams_;
};

}  // namespace coterie::events
