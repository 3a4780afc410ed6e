#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"

namespace coterie::storage {

/// What one thing that a keyspace holds is. Numbers are stable: backups outlive programs.
enum class BackupKind : std::uint8_t {
  kKeyValue = 1,  ///< of a kv keyspace: a mvccpb.KeyValue
  kLease = 2,     ///< of a kv keyspace: id, granted seconds (varints)
  kRegister = 3,  ///< of a paxos keyspace (service/backup/registers.cc)
  kString = 4,    ///< of a leaderless keyspace, as are those below (model/cells/contents.h)
  kElement = 5,
  kEntries = 6,
  kDeadline = 7,
  kItem = 8,      ///< of a keyspace partitioned by range: key behind its length, value
  kEventRow = 9,  ///< of a keyspace of events (model/events/contents.h)
  kStream = 10,   ///< of a keyspace of streams, as are those below (service/backup/streams.cc)
  kPosition = 11,
  kPartitionRow = 12,
  // Of what was written between two moments (service/backup/changes.cc), in order:
  kDeleted = 13,  ///< of a kv keyspace: a mvccpb.KeyValue with the key and the revision
  kWrite = 14,    ///< of a keyspace partitioned by range: when, whether it holds anything, kItem
  kMoment = 15,   ///< all before it was so then (backup/archive.cc)
  kTableSchema = 16,  ///< of a wide-column keyspace, as is the next (service/backup/tables.cc)
  kTableRow = 17,
  // Only in the archives of streams, events, tables and files (service/backup/archive_protocol.h):
  kStateRow = 18,    ///< a row that is replaced or deleted by key
  kStateReset = 19,  ///< all earlier state rows are void
  kLogRow = 20,      ///< a row that is only appended

  kMetadataRow = 21,  ///< of the default keyspace of streams, from version 11 on
};

/// One thing that a keyspace holds. Views are into what it was read from.
struct BackupRecord {
  BackupKind kind{};
  /// It may end by itself, by a lease or a deadline: what is restored may have less of these.
  bool passing = false;
  std::string_view bytes;
};

/// What was in a keyspace, to be compared with what is there again: sums, so that neither order nor
/// shards count.
struct BackupDigest {
  std::uint64_t records = 0;  ///< that stay
  std::uint64_t sum = 0;      ///< of their hashes
  std::uint64_t passing = 0;  ///< records that may end by themselves; not in `sum`

  void Add(const BackupRecord& record);
  void Add(const BackupDigest& other);
  bool SameAs(const BackupDigest& other) const {
    return records == other.records && sum == other.sum;
  }
  std::string ToText() const;  ///< "1200:9f86d081884c7d65"
};

/// A part of a backup: records one after another, the range of keys that they are of, and a
/// checksum over all of it. README.md has the layout.
struct BackupBlock {
  std::uint64_t number = 0;  ///< in its file, from 0 without gaps
  bool last = false;
  std::string_view first_key;  ///< the users' own; "" where none is named
  std::string_view last_key;
  std::string_view records;  ///< for NextRecord
  std::size_t bytes = 0;     ///< of the whole block
};
inline constexpr std::size_t kBackupHeadBytes = 12;
/// Without its last record, which may be of any size.
inline constexpr std::size_t kBackupBlockBytesMost = 1u << 20;
inline constexpr std::size_t kBackupBlockBytesMax = 40u << 20;

/// Cuts records into blocks. Where one ends depends on the records there, not on how many came
/// before: so of two keyspaces that differ little most blocks are the same.
class BackupBlockWriter {
 public:
  void Add(std::string_view key, const BackupRecord& record);
  /// Whether there is a whole block.
  bool full() const { return !whole_.empty(); }
  bool empty() const { return whole_.empty() && part_.records.empty(); }
  /// The first block, or what there is of it. `ended`: nothing is added any more; the last block is
  /// the one after which this is empty.
  std::string Finish(std::uint64_t number, bool ended);

 private:
  struct Part {
    std::string first_key;
    std::string last_key;
    std::string records;
  };
  std::deque<Part> whole_;
  Part part_;
};

/// Length of the whole block of which `head` is the beginning, kBackupHeadBytes; nullopt: it is
/// none's.
std::optional<std::size_t> BackupBlockLength(std::string_view head);
/// The block that `bytes` begins with. Error kDamagedBackup: there is none that is whole.
Result<BackupBlock> ReadBackupBlock(std::string_view bytes);
/// Where in `bytes`, after its first byte, a block may begin next; npos: nowhere.
std::size_t FindBackupBlock(std::string_view bytes);
/// Takes the first record off `records`; nullopt: there is none, or it is malformed.
std::optional<BackupRecord> NextRecord(std::string_view& records);

}  // namespace coterie::storage
