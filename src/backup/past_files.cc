// Point-in-time recovery of file storage: the metadata first, then the chunks that it names.
#include <cstdint>
#include <map>
#include <set>
#include <utility>

#include "backup/object_audit.h"
#include "backup/past_models.h"
#include "backup/selective_restore.h"
#include "model/files/rows.h"

namespace coterie::cli {
namespace {

using storage::BackupKind;
using storage::BackupRecord;

class PastFiles {
 public:
  explicit PastFiles(PastCopy& copy) : copy_(copy), writes_(copy.from.moment(), copy.until) {}

  /// Also finds where the archive has each chunk whole: its cells from the first on, then its row.
  Status ReadWrites() {
    std::uint64_t number = 0;
    std::uint64_t first_cell = 0;
    const auto take = [&](const BackupRecord& record, const BlockPlace&) -> Result<bool> {
      ++number;
      if (record.kind != BackupKind::kItem) return writes_.Take(record);
      COT_ASSIGN(const BackupRow row, ParseBackupRow(record.bytes));
      const std::string_view id = ChunkIdOfRow(row.key);
      if (row.key == files::RowKey(files::Table::kRestored, files::Numbered(id, 0)))
        first_cell = number;
      if (row.key == files::RowKey(files::Table::kChunks, id))
        archived_.try_emplace(std::string(id), first_cell, number);
      return true;
    };
    COT_TRY(VisitRecords(copy_.backup, copy_.from.changes, take));
    copy_.at = writes_.at();
    return Ok();
  }

  Status WriteMetadata() {
    return MergeWrites(
        copy_.backup, copy_.from, writes_, [&](const BackupRecord& record) -> Status {
          COT_ASSIGN(const BackupRow row, ParseBackupRow(record.bytes));
          if (IsObjectRow(row.key)) {
            COT_ASSIGN(const auto object, files::ParseRow<files::Object>(std::string(row.value)));
            for (const files::Blob& blob : object.blobs()) {
              for (std::string& id : files::ChunksOf(blob)) needed_.insert(std::move(id));
            }
          }
          return copy_.write(record);
        });
  }

  Status WriteChunks() {
    std::set<std::string, std::less<>> missing = needed_;
    const auto from_backup = [&](const BackupRecord& record, const BlockPlace&) -> Result<bool> {
      COT_ASSIGN(const BackupRow row, ParseBackupRow(record.bytes));
      const std::string_view id = ChunkIdOfRow(row.key);
      if (!needed_.contains(id)) return true;
      missing.erase(std::string(id));
      COT_TRY(WriteChunkRow(record, row));
      return true;
    };
    if (!missing.empty()) COT_TRY(VisitRecords(copy_.backup, copy_.from.parts, from_backup));
    std::map<std::uint64_t, std::uint64_t> runs;
    for (const std::string& id : missing) {
      const auto found = archived_.find(id);
      if (found != archived_.end()) runs.insert(found->second);
    }
    complete_ = runs.size() == missing.size();
    std::uint64_t number = 0;
    const auto from_archive = [&](const BackupRecord& record, const BlockPlace&) -> Result<bool> {
      if (++number < runs.begin()->first) return true;
      COT_ASSIGN(const BackupRow row, ParseBackupRow(record.bytes));
      COT_TRY(WriteChunkRow(record, row));
      if (number == runs.begin()->second) runs.erase(runs.begin());
      return !runs.empty();
    };
    return runs.empty() ? Ok() : VisitRecords(copy_.backup, copy_.from.changes, from_archive);
  }

  /// Names the objects that lack a chunk.
  Result<std::vector<std::string>> Warnings() {
    if (complete_) return std::vector<std::string>();
    COT_TRY(
        MergeWrites(copy_.backup, copy_.from, writes_, [&](const BackupRecord& record) -> Status {
          COT_ASSIGN(const BackupRow row, ParseBackupRow(record.bytes));
          audit_.Add(row.key, row.value);
          return Ok();
        }));
    return audit_.Warnings();
  }

 private:
  Status WriteChunkRow(const BackupRecord& record, const BackupRow& row) {
    audit_.Add(row.key, row.value);
    return copy_.write(record);
  }

  PastCopy& copy_;
  WritesUntil writes_;
  /// The numbers of each chunk's first and last record in the archive.
  std::map<std::string, std::pair<std::uint64_t, std::uint64_t>> archived_;
  std::set<std::string, std::less<>> needed_;
  ObjectAudit audit_;
  bool complete_ = false;
};

}  // namespace

std::string_view ChunkIdOfRow(std::string_view key) {
  const bool of_chunk = key.starts_with(files::RowKey(files::Table::kChunks)) ||
                        key.starts_with(files::RowKey(files::Table::kRestored));
  return of_chunk ? files::RestOf(key).substr(0, files::kIdBytes + sizeof(std::uint64_t))
                  : std::string_view();
}

Status CopyPastFiles(PastCopy& copy, std::vector<std::string>& warnings) {
  PastFiles past(copy);
  COT_TRY(past.ReadWrites());
  COT_TRY(past.WriteMetadata());
  COT_TRY(past.WriteChunks());
  COT_ASSIGN(warnings, past.Warnings());
  return Ok();
}

}  // namespace coterie::cli
