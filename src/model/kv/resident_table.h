#pragma once

#include <absl/container/btree_set.h>
#include <absl/strings/string_view.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "model/kv/layout.h"
#include "model/kv/resident_memory.h"
#include "runtime/sync.h"

namespace coterie::kv {

struct Draft;

/// One committed version of a record. Its value follows it in the same allocation.
class ResidentVersion {
 public:
  Head head() const {
    return {.mod = mod_, .create = create_, .version = version_, .value_bytes = value_bytes_};
  }
  Revision mod() const { return mod_; }
  bool live() const { return version_ > 0; }
  /// False: the value was evicted, and only the engine has it.
  bool has_value() const { return capacity_ >= value_bytes_; }
  std::string_view value() const {
    return {reinterpret_cast<const char*>(this + 1), has_value() ? value_bytes_ : 0};
  }
  /// Whether the engine lacks it.
  bool dirty() const { return dirty_; }
  const ResidentVersion* older() const { return older_; }

 private:
  friend class ResidentTable;
  char* bytes() { return reinterpret_cast<char*>(this + 1); }
  std::size_t cost() const { return sizeof(ResidentVersion) + capacity_; }

  ResidentVersion* older_ = nullptr;
  Revision mod_ = 0;
  Revision create_ = 0;
  std::int64_t version_ = 0;
  std::uint32_t value_bytes_ = 0;
  std::uint32_t capacity_ = 0;
  bool dirty_ = false;
};

/// A place in a circular list of records, or the list itself.
struct ResidentLinks {
  ResidentLinks* next = this;
  ResidentLinks* previous = this;
  bool empty() const { return next == this; }
  void Unlink() {
    next->previous = previous;
    previous->next = next;
    next = previous = this;
  }
};

/// A record with its newest committed version, and the older ones that are pinned. Its key follows
/// it in the same allocation.
class ResidentRecord : ResidentLinks {
 public:
  std::string_view key() const { return {reinterpret_cast<const char*>(this + 1), key_bytes_}; }
  /// Null: the record is absent.
  const ResidentVersion* newest() const { return newest_; }
  /// Of the newest version. Unless IsSettled holds, that may be above the store's revision.
  Head head() const { return newest_ == nullptr ? Head() : newest_->head(); }
  std::string_view value() const { return newest_ == nullptr ? "" : newest_->value(); }
  /// The newest version up to `revision`; null: none is in memory.
  const ResidentVersion* At(Revision revision) const {
    const ResidentVersion* version = newest_;
    while (version != nullptr && version->mod() > revision) version = version->older();
    return version;
  }
  /// The revision of the record's newest version in the engine; 0: none, or a tombstone.
  Revision stored() const { return stored_; }

  /// The leader's newest uncommitted version. While it is set, neither the record nor its value is
  /// evicted or removed. Nothing else in the store reads it.
  Draft* draft = nullptr;
  /// For a command that must notice a record that it names twice. False between commands.
  bool marked = false;

 private:
  friend class ResidentTable;
  enum Order : std::uint8_t { kUnordered, kLive, kDeleted };

  std::uint8_t laps_ = 0;  // how often eviction still passes it [clock, Corbato 1968]
  Order order_ = kUnordered;
  std::uint32_t key_bytes_ = 0;
  std::uint64_t hash_ = 0;
  Revision stored_ = 0;
  ResidentVersion* newest_ = nullptr;
};

/// Which replaced versions must stay in memory.
class VersionPins {
 public:
  virtual ~VersionPins() = default;
  virtual bool Holds(const ResidentVersion& version, Revision replaced_at) const = 0;
};

inline absl::string_view OrderKey(std::string_view key) { return {key.data(), key.size()}; }

/// The records of a store of the Redis model that are in memory, clean and dirty. It does no I/O.
/// A record or a view is valid until that record changes or ResidentMemory::Trim runs.
class ResidentTable {
 public:
  using Record = ResidentRecord;
  /// The keys are those inside the records.
  using Order = absl::btree_set<absl::string_view>;
  static const Record& RecordOf(absl::string_view key);

  /// `none_stored`: the engine has no records. `incomplete` is notified when complete() ends.
  ResidentTable(ResidentMemory& memory, Revision revision, bool none_stored,
                runtime::Notification& incomplete);
  /// Requires: it was given to ResidentMemory::Retire.
  ~ResidentTable();
  ResidentTable(const ResidentTable&) = delete;
  ResidentTable& operator=(const ResidentTable&) = delete;

  /// Counts as a use. Null: it is not in memory.
  Record* Find(std::string_view key);
  /// Adds a record without a version, which counts as absent. Requires: it is not in memory.
  Record& Add(std::string_view key);
  Record& FindOrAdd(std::string_view key) {
    Record* const found = Find(key);
    return found != nullptr ? *found : Add(key);
  }
  /// Gives a record its newest version in the engine, unless it has that or a newer one. Without
  /// `ordered`, only Find shows the record.
  void Fill(Record& record, const Head& head, std::string_view value, bool ordered);
  /// Brings the records of `keys` into the CPU's cache. A lookup waits for memory three times in a
  /// row; here the waits of all keys overlap [group prefetching, Chen et al. 2004].
  void Prefetch(std::span<const std::string_view> keys) const;
  /// Removes the record if it is absent and nothing needs it.
  void Release(Record& record);

  /// Adds a dirty version, which replaces `old`. The record may be removed by a deletion.
  void Change(Record& record, const Head& old, const Head& head, std::string_view value,
              const VersionPins& pins);
  /// Sets a version that is written to the engine before the next Trim. Requires: none is dirty.
  void ChangeStored(Record& record, const Head& head, std::string_view value);
  /// Drops the replaced versions that are not pinned.
  void Prune(Record& record, const VersionPins& pins);

  /// Hands the dirty records to a checkpoint. Its pin keeps them until MarkStored.
  void BeginCheckpoint();
  /// The one of them that follows `after`, or the first; null: there is none.
  Record* NextOfCheckpoint(const Record* after = nullptr);
  /// The engine now has the record's versions up to `revision`. The record may be removed.
  void MarkStored(Record& record, Revision revision);

  /// Whether the engine has no record, and no value, that the table lacks.
  bool complete() const { return has_all_keys_ && evicted_values_ == 0; }
  /// Whether a scan at the current or a pinned `revision` needs no engine.
  bool CompleteAt(Revision revision) const { return complete() && revision >= complete_from_; }
  /// Whether live() is enough for that scan.
  bool AllLiveAt(Revision revision) const {
    return CompleteAt(revision) && revision >= last_deletion_;
  }
  /// Whether a key is known to be absent at `revision`, if its `record` is null or has no version
  /// up to there.
  bool KnownAbsent(const Record* record, Revision revision) const {
    return revision >= absent_from_ && (record == nullptr ? has_all_keys_ : record->stored_ == 0);
  }
  /// The records whose newest version is live, and those that are deleted only in memory.
  const Order& live() const { return live_; }
  const Order& deleted() const { return deleted_; }

  /// The key record at which loading goes on; nullopt: it has not begun, or an eviction undid it.
  std::optional<std::string> loading;
  /// The further memory that loading needs.
  std::size_t wanted_bytes = 0;
  /// Every record that is live at `revision`, the store's, was filled in.
  void EndLoading(Revision revision);
  /// About what a table with so many records, and bytes of keys and values, takes.
  static std::size_t CostOf(std::size_t records, std::size_t bytes);

  /// Takes one step of eviction. False: all records are dirty.
  bool EvictOne();
  /// Drops records that only say that a key is absent. Not within a read or an Apply.
  void TrimAbsent();

  std::size_t bytes() const { return bytes_; }
  std::size_t records() const { return records_; }
  std::size_t dirty_bytes() const { return dirty_bytes_; }
  std::size_t dirty_records() const { return dirty_records_; }

 private:
  friend class ResidentMemory;
  struct Index;
  class Accounted;

  static ResidentVersion* NewVersion(std::size_t capacity);
  static void DropVersions(ResidentVersion*& first);
  static void DropUnpinned(Record& record, const VersionPins& pins);
  void SetClean(Record& record, const Head& head, std::string_view value);
  void SetNewest(Record& record, const Head& head, std::string_view value, bool keeps_replaced);
  static void MoveTo(ResidentLinks& list, ResidentLinks& record);
  void SetOrder(Record& record, Record::Order order);
  void Remove(Record& record);
  void Free(Record& record);
  void Evict(Record& record);
  bool EvictAbsent();
  void Retire();
  bool retired() const { return index_ == nullptr; }
  /// Frees records of a retired table. False: none is left.
  bool FreeSome(std::size_t records_max);

  ResidentMemory* memory_;  // null: an ingestion has outlived it
  runtime::Notification& incomplete_;
  std::unique_ptr<Index> index_;
  Order live_;
  Order deleted_;
  // Each record is in one of these, and the oldest comes first.
  ResidentLinks clean_;
  ResidentLinks absent_;
  ResidentLinks dirty_;
  ResidentLinks checkpointed_;
  std::size_t bytes_ = 0;
  std::size_t records_ = 0;
  std::size_t dirty_bytes_ = 0;
  std::size_t dirty_records_ = 0;
  std::size_t absent_records_ = 0;
  std::size_t evicted_values_ = 0;
  bool has_all_keys_;
  Revision complete_from_;  // only the engine has versions that were replaced up to here
  Revision absent_from_;    // the same for records that were deleted
  Revision last_deletion_ = 0;
};

}  // namespace coterie::kv
