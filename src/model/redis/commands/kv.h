#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/status.h"
#include "model/kv/command_options.h"
#include "model/kv/key_ranges.h"
#include "model/kv/staged_txn.h"
#include "model/redis/commands/layout.h"
#include "model/redis/commands/records.h"

namespace coterie::kv {
class ResidentRecord;
class UndoLists;
}  // namespace coterie::kv

namespace coterie::redis::ordered {

/// What one transaction may be, so that it fits the log and does not hold up others.
inline constexpr std::size_t kTransactionOperationsMax = 10'000;  ///< puts and deletions
inline constexpr std::size_t kTransactionComparesMax = 30'000;    ///< guards
inline constexpr std::size_t kTransactionBytesMax = 1536u << 10;
/// A transaction over those limits runs as a large one (large_jobs.cc).
inline constexpr std::size_t kLargeOperationsMax = 4'200'000;
/// A record must fit in one log entry, also beside a block of a backup that is restored.
inline constexpr std::size_t kLargeRecordBytesMax = 2u << 20;
/// Memory for the small records of a large transaction; kWorkingBytesMax limits the others.
inline constexpr std::size_t kLargeSmallRecordsBytesMax = std::size_t{1} << 30;
inline constexpr std::size_t kSmallChargeBytesMax = 256;  ///< what counts as such a record
/// Of a string, where one over kTransactionBytesMax is stored in chunks.
inline constexpr std::size_t kLongStringBytesMax = 64u << 20;

/// Thrown by an interruptible KvTransaction that has exceeded its budget; its error() says so. One
/// command may loop over a million arguments, and only this ends every such loop.
struct OverBudget {};

/// A transaction on a keyspace's records: reads of one state, writes that wait in a buffer and are
/// visible to its own later reads. Of a kv store it then becomes one command for the log that does
/// it all, if what it was decided on is still so [Kung-Robinson §3]; elsewhere VisitWrites tells
/// what is to be done. Does not suspend: make, use and encode it in one go.
class KvTransaction {
 public:
  explicit KvTransaction(const kv::Store& store) : of_store_(store), records_(*of_store_) {}
  explicit KvTransaction(const Records& records) : records_(records) {}
  KvTransaction(const KvTransaction&) = delete;

  /// Whether it may be a kv::Minitransaction.
  bool may_be_mini = false;
  /// Revisions that went with a leader come again with the next one, for other changes: that it is
  /// the same one says nothing, and every comparison is made.
  bool revisions_recur = false;
  /// One that guards ranges holds only if nothing at all has changed: worth one try.
  bool hopeful = false;
  bool may_clear = false;  ///< see kv::MayClear
  bool may_patch = false;  ///< see kv::Patch
  /// Of the encoded command.
  kv::CommandOptions options;
  /// Whether any call may throw OverBudget. Set while commands run, by who catches it.
  bool interruptible = false;
  /// It is given up as soon as it is outgrown(), and its job runs again as a large transaction.
  bool may_grow = false;
  /// Set for a large transaction, on a snapshot of a store. Called often; may suspend the fiber.
  std::function<void()> on_work;
  /// Of a large transaction: reserves so many bytes in all. An error ends the transaction.
  std::function<Status(std::size_t bytes)> reserve;
  /// The large transaction that is in progress. Writing a record that it Locks makes this
  /// blocked().
  const KvTransaction* lock_holder = nullptr;

  /// Before its first read: it runs as the open batch of `undo`, without a buffer or guards. It
  /// then sees the earlier batches too, while records() stay the committed ones. Requires:
  /// may_grow.
  void WriteInPlace(kv::UndoLists& undo) { undo_ = &undo; }
  bool in_place() const { return undo_ != nullptr; }
  bool large() const { return on_work != nullptr; }
  /// For long loops that read and write nothing.
  void Tick() const {
    if (on_work) on_work();
  }
  /// Requires: may_grow.
  void Outgrow();
  bool outgrown() const { return may_grow && (outgrown_ || (!error_ && !Fits())); }
  bool blocked() const { return blocked_; }
  /// Whether a write of `record` would keep this transaction from committing.
  bool Locks(std::string_view record) const;
  void LockAll() { locks_all_ = true; }
  /// It erases records that no guard covers: if large, it commits only if nothing has changed.
  void RequireUnchanged() { requires_unchanged_ = true; }
  bool requires_unchanged() const { return requires_unchanged_ || !passed_.empty(); }
  /// It is about to erase every key, so any lock_holder blocks it.
  void WriteAll();
  /// Whether it commits its erased ranges by clearing the store. It then cannot be staged.
  bool clears() const { return clears_; }
  std::size_t operations_max() const {
    return large() ? kLargeOperationsMax : kTransactionOperationsMax;
  }

  struct Found {
    std::string_view value;         ///< until this transaction changes the record
    std::int64_t mod_revision = 0;  ///< 0: written by this transaction
  };
  /// What `record` holds. The transaction will not commit if the record changes before.
  std::optional<Found> Get(std::string_view record);
  /// The same without the promise: for records that change only together with one that was read by
  /// Get.
  std::optional<Found> Peek(std::string_view record);
  /// Says that a record that was just read or put has a pack. A large transaction is not charged
  /// for reading it, and keeps only the recent ones whole. Ends the Found::value of other such
  /// records.
  void HoldPack(std::string_view record);
  /// The same for a pack that was in the record `from`.
  void HoldMovedPack(std::string_view from, std::string_view to);
  /// Whether it has kept writes as patches, and so must be staged.
  bool has_patches() const { return has_patches_; }
  void Put(std::string_view record, std::string value);
  /// The same for one that is not there, so that no replica has to look. That is taken on trust in
  /// the deadline index and under a generated identity, and checked for any other record.
  void PutNew(std::string_view record, std::string value);
  /// Replaces `erased` bytes from `offset` on. It is a write even if it changes no byte. The record
  /// must exist and have those bytes, or the transaction fails.
  void Splice(std::string_view record, std::size_t offset, std::size_t erased,
              std::string_view inserted);
  void Erase(std::string_view record);
  void Erase(const KeyRange& range);
  /// Erases the stored records of `range`, but keeps what this transaction has written there.
  void EraseStored(const KeyRange& range);
  /// Undoes this transaction's writes to `range`, which must not be read before it is erased.
  void DropWrites(const KeyRange& range);
  /// The record's revision as it would be if everything up to now had happened: 0 if it is absent,
  /// kWrittenHere if this transaction wrote it, else the store's; with the promise.
  static constexpr std::int64_t kWrittenHere = -1;
  std::int64_t Revision(std::string_view record);
  /// The revision of the last change of a record in the store, its removal included; see
  /// kv::Store::LastChange. No promise.
  std::int64_t LastChange(std::string_view record);

  struct Entry {
    std::string record;
    std::string value;
  };
  enum class From : std::uint8_t { kFirst, kLast };
  /// The first `max` (0: all) records of `range` in order, or the last ones, the last one first;
  /// like Peek.
  std::vector<Entry> Scan(const KeyRange& range, std::size_t max, From from = From::kFirst);
  /// The same for a page that the caller drops at once, and whose charge is refunded.
  std::vector<Entry> ScanPage(const KeyRange& range, std::size_t max, From from = From::kFirst);
  /// The same without the values, which are neither copied nor charged.
  std::vector<std::string> ScanNames(const KeyRange& range, std::size_t max,
                                     From from = From::kFirst);
  std::size_t Count(const KeyRange& range);
  /// What this transaction has done to a range: records that it wrote or erased, and how many more
  /// there are through it. In place, that includes the earlier batches. nullopt: it has erased
  /// whole ranges.
  struct Changes {
    std::int64_t records = 0, more = 0;
  };
  /// Gets each record that exists only here or only in records(). It must not use the transaction.
  using ChangeVisitor = std::function<void(std::string_view record, bool created)>;
  std::optional<Changes> ChangesIn(const KeyRange& range, const ChangeVisitor& visit = {});
  /// From now on Scan and Count promise as well: the transaction will not commit if a record that
  /// they passed changes, goes, or comes to be among them.
  void GuardScans(bool on) { guards_scans_ = on && !in_place(); }
  bool guards_scans() const { return guards_scans_; }

  /// Whether there is anything to commit.
  bool changed() const { return erases_ranges() || writes_ > 0; }
  std::size_t operations() const { return writes_ + erased_.ranges().size() + compares(); }
  std::size_t bytes() const { return bytes_; }
  /// Records that were looked at: what the time it took is in proportion to.
  std::size_t visited() const { return visited_; }
  /// Counts what took as long as looking at so many records.
  void AddWork(std::size_t records) { visited_ += records; }
  /// Counts memory that a command takes, against kWorkingBytesMax. Reads and writes count
  /// themselves.
  void Charge(std::size_t bytes);
  std::size_t charged_bytes() const { return charged_bytes_; }
  struct Charges {
    std::size_t small = 0, other = 0;
  };
  Charges charges() const { return {small_charged_bytes_, charged_bytes_}; }
  /// For memory that a command has freed. Only a large transaction gets it back, because the
  /// charges of any other also bound its time.
  void Refund(Charges freed) {
    if (!large()) return;
    small_charged_bytes_ -= freed.small;
    charged_bytes_ -= freed.other;
  }
  /// Counts the heap of a large transaction's interpreter. Never throws.
  void ChargeScript(std::size_t bytes);
  /// Several jobs share it: what is read first from now on is read for this one.
  void BeginJob(std::size_t job) { job_ = job; }
  /// Those for which something was read that the store no longer has so.
  std::set<std::size_t> Overtaken() const;

  const Records& records() const { return records_; }
  bool on_store() const { return of_store_.has_value() || large() || records_.redis_model(); }

  /// Whether it may be committed. Errors (not applied): kTooLarge.
  Status Fits() const;
  /// Nothing of it will happen: it has failed.
  void Refuse(Error error) { Note(std::unexpected(std::move(error))); }
  /// A read that failed; nothing that was read is to be believed then.
  const std::optional<Error>& error() const { return error_; }
  /// The command for the log: kv::Answer holds a TxnResponse whose `succeeded` tells whether it
  /// happened. Errors (not applied): error(), kTooLarge. Requires: not has_patches().
  Result<std::string> Encode() const;
  /// Encode for a large one. Stops early if an error() comes up.
  void Stage(kv::StagedTxnBuilder& builder) const;
  /// The same for whoever writes record by record: each once, with nullopt for one that goes.
  /// Looks at all records of ranges that were erased.
  using VisitWrite =
      std::function<void(const std::string& record, const std::optional<std::string>& value)>;
  Status VisitWrites(const VisitWrite& visit) const;

 private:
  struct Buffered {
    bool known = false;         ///< `revision` is the store's
    std::int64_t revision = 0;  ///< in the store, 0: absent
    bool written = false;
    bool pack = false;                  ///< see HoldPack
    bool held = false;                  ///< it is in held_
    std::uint32_t patched_bytes = 0;    ///< unless 0, `value` is a patch with a result of this size
    std::optional<std::int64_t> guard;  ///< the revision that it must still have
    std::size_t job = 0;                ///< that has read it
    std::optional<std::string> value;   ///< as this transaction sees it
  };
  using Buffer = std::map<std::string, Buffered, std::less<>>;
  template <class Map>
  class Written;
  /// Charged beside a record and its value.
  static constexpr std::size_t kRecordOverheadBytes = 64;
  static constexpr std::size_t kWriteOverheadBytes = 16;  ///< in a command
  static bool IsOpen(const KeyRange& range) {
    return range.end.size() == 1 && range.end.front() == '\0';
  }
  static bool Contains(const KeyRange& range, std::string_view record) {
    return record >= range.begin && (IsOpen(range) || record < range.end);
  }
  std::size_t compares() const { return guards_ + passed_.size(); }
  /// Reads stored records in order until `visit` answers false, after about `max` (0: all).
  template <class Visit>
  void Pass(const KeyRange& range, From from, std::size_t max, Visit visit);
  std::vector<Entry> ScanEntries(const KeyRange& range, std::size_t max, From from, bool values);
  template <class Map>
  std::vector<Entry> ScanWith(const Map& writes, const KeyRange& range, std::size_t max, From from,
                              bool values);
  /// Fails the transaction unless the record has those bytes.
  bool CheckSplice(const std::optional<Found>& found, std::size_t offset, std::size_t erased);
  void IndexPuts();
  bool Wrote(std::string_view record) const;
  void Note(Status read);
  Buffered& At(std::string_view record);
  Buffered& Load(std::string_view record);
  static std::optional<Found> FoundIn(const Buffered& buffered);
  /// The transaction will not commit unless the record is at `revision`.
  void Guard(Buffered& buffered, std::int64_t revision);
  void Write(std::string_view record, Buffered& buffered, std::optional<std::string> value);
  std::string EncodeItems() const;
  std::string EncodeMini() const;
  void ChargeLarge(std::size_t bytes);
  void ReserveCharged();
  void Block();
  bool erases_ranges() const { return !erased_.ranges().empty(); }
  bool Erased(std::string_view record) const { return erased_.Contains(record); }
  bool ErasesAll(const KeyRange& range) const;
  bool ErasesSome(const KeyRange& range) const;

  // kv_packs.cc
  /// Load leaves a patch as it is.
  Buffered& LoadWhole(std::string_view record);
  void AddHeld(Buffer::value_type& entry);
  /// The stored record that the pack in `record` came from.
  std::string_view BaseOf(std::string_view record) const;
  void Unload(std::string_view record, Buffered& buffered);
  std::string Patched(std::string_view record, std::string_view encoded);
  void ApplyPatches(std::vector<Entry>& entries);

  // kv_in_place.cc
  /// `absent`: it is taken on trust, and a write follows. Null: the read has failed.
  kv::ResidentRecord* LoadInPlace(std::string_view name, bool absent = false);
  std::optional<Found> FoundIn(const kv::ResidentRecord* record) const;
  std::optional<Found> GetInPlace(std::string_view name);
  std::int64_t RevisionInPlace(std::string_view name);
  /// LastChange if a batch in flight has written the record; else 0.
  std::int64_t UncommittedChange(std::string_view name);
  void PutInPlace(std::string_view name, std::string value, bool absent);
  void SpliceInPlace(std::string_view name, std::size_t offset, std::size_t erased,
                     std::string_view inserted);
  void EraseInPlace(std::string_view name);
  void DropWritesInPlace(const KeyRange& range);
  void EraseStoredInPlace(const KeyRange& range);
  void EndWriteInPlace();
  Changes ChangesInPlace(const KeyRange& range, const ChangeVisitor& visit = {});

  kv::UndoLists* undo_ = nullptr;
  kv::ResidentRecord* last_resident_ = nullptr;  // commands come back to it
  /// By their addresses, modulo a prime: records whose values were charged already.
  std::array<const kv::ResidentRecord*, 61> charged_residents_{};
  std::size_t expanded_ = 0;  // records that were erased by ranges
  const std::optional<StoreRecords> of_store_;
  const Records& records_;
  Buffer buffer_;
  std::array<Buffer::value_type*, 64> recent_{};                 ///< of buffer_, by their hashes
  std::list<std::pair<Buffer::value_type*, std::size_t>> held_;  // with sizes, the oldest first
  std::size_t held_bytes_ = 0;
  std::map<std::string, std::string, std::less<>> moved_from_;
  std::size_t guards_ = 0;
  std::size_t job_ = 0;
  std::vector<KeyRange> passed_;  ///< nothing in them may be newer than the state that was read
  bool guards_scans_ = false;
  /// By From, and by the bound at which a scan starts: the bound at which it may start instead,
  /// because this transaction has written all stored records between the two.
  std::array<std::map<std::string, std::string>, 2> unwritten_from_;
  /// The puts in buffer_, once there have been many scans. They then pass no reads and deletions.
  std::optional<std::map<std::string_view, const Buffered*>> puts_;
  std::size_t scans_ = 0;
  kv::KeyRanges erased_;
  std::size_t writes_ = 0;
  std::size_t bytes_ = 0;
  std::size_t visited_ = 0;
  std::size_t charged_bytes_ = 0;
  std::size_t small_charged_bytes_ = 0;  // of a large transaction
  std::size_t script_bytes_ = 0;
  std::size_t reserved_bytes_ = 0;
  std::size_t largest_record_ = 0;
  bool has_patches_ = false;
  bool outgrown_ = false;
  bool blocked_ = false;
  bool locks_all_ = false;
  bool clears_ = false;
  bool requires_unchanged_ = false;
  std::optional<Error> error_;
};

/// Whether the answer to an encoded transaction says that it happened. Errors: the refusal's.
Result<bool> Succeeded(const model::StateMachine::Answer& answer);

/// Puts a string without having read anything: what else is stored under the key goes.
std::string EncodeBlindSet(const std::string& key, const std::string& value,
                           std::uint64_t expires_at_ms);

}  // namespace coterie::redis::ordered
