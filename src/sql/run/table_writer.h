#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sql/plan/write.h"
#include "sql/run/execution.h"
#include "sql/run/index/value_records.h"

namespace coterie::sql {

class ViewMaintainer;
struct IndexedRow;
class RowStore;
class SortedEntries;
class Sorter;
class TableLoader;

/// Writes a table's rows and all that goes with them, by its rules. Errors: 23502, 23505, 23514,
/// 23503 and those of expressions. Nothing of a call is written if it fails. It knows nothing of
/// triggers, policies and partitions: statements write through a RowChanger.
class TableWriter {
 public:
  /// All outlive it.
  TableWriter(const TableRules& rules, Execution& execution);

  /// Fills in the row's generated columns.
  runtime::Task<SqlStatus> Generate(Row* row);
  /// The same, and tests NOT NULL and CHECK. Insert and Update do that too.
  runtime::Task<SqlStatus> Check(Row* row);

  /// `rows`: the values of all columns. Generated ones are filled in.
  /// `key`: of the only one, behind the table's prefix; "": each has its own.
  runtime::Task<SqlStatus> Insert(Batch* rows, std::string key = {});
  /// As Insert, but the rows are written when `loader` finishes (table_loader.cc).
  runtime::Task<SqlStatus> Load(Batch* rows, TableLoader* loader);
  /// Whether Check may fail or change the row.
  bool NeedsCheck(const Row& row) const;
  /// Puts rows that are there into indexes that are new. `rows`: the values of all columns, and
  /// behind them the row's own key. Entries that need no uniqueness check go to `later`, as rows of
  /// key and value.
  runtime::Task<SqlStatus> Index(const Batch* rows, Sorter* later);
  /// Writes those entries. A shard checks and stores neighbouring keys several times as fast.
  runtime::Task<SqlStatus> WriteSorted(Sorter* entries);
  /// As Index, while others write to them: they may have put rows there already.
  runtime::Task<SqlStatus> IndexAgain(const Batch* rows);
  /// `key`: of the row, behind the table's prefix.
  runtime::Task<SqlStatus> Update(std::string key, Row before, Row* after);
  runtime::Task<SqlStatus> Remove(std::string key, Row row,
                                  txn::Departure::Kind why = txn::Departure::DELETED);
  /// Until it is reset, Update and Remove leave the index entries that need no lock or check to
  /// `later`. Requires: no row is changed twice meanwhile.
  void DeferEntriesTo(SortedEntries* later) { later_ = later; }
  /// Whichever of the three it takes, in a table without a primary key.
  runtime::Task<SqlStatus> Replace(std::string key, std::optional<Row> before,
                                   std::optional<Row> after);

  /// Whether an index has value records, which ExpectRows lets Update and Remove read in batches.
  bool has_value_records() const { return has_value_records_; }
  /// As ValueRecordReader::Expect.
  void ExpectRows(std::vector<std::string> keys) { value_records_.Expect(std::move(keys)); }

  /// The key, with its prefix, of the row that Insert or Update has written last.
  const std::string& last_key() const { return last_key_; }

  using Arbiters = std::vector<const catalog::Index*>;  ///< none: all unique indexes
  /// How ON CONFLICT locks the row that it finds; nullopt: not at all, as DO NOTHING.
  using ConflictLock = std::optional<txn::LockMode>;
  /// The key of a row that `row` would be in the way of; empty: there is none.
  runtime::Task<SqlResult<std::optional<std::string>>> FindConflict(Row* row,
                                                                    const Arbiters* arbiters,
                                                                    ConflictLock lock);
  /// Looks up, in a few requests, what FindConflict and Insert will need for these rows, and Read
  /// too with a `lock`. Requires: only this writer changes the table until ForgetPrefetched.
  runtime::Task<SqlStatus> Prefetch(const Batch* rows, const Arbiters* arbiters, ConflictLock lock);
  /// Instead of Prefetch, for a single row: no key is looked up twice until ForgetPrefetched.
  void RememberLookups() { remembers_ = !locks() && !has_deferrable_; }
  /// Also releases the keys that were locked for rows which were then not inserted.
  void ForgetPrefetched();
  /// What the row behind a key has. `version`, if not null, gets its xmin.
  runtime::Task<SqlResult<Row>> Read(std::string key, Datum* version = nullptr);

  /// Checks deferrable unique constraints, does the actions of foreign keys, and checks that those
  /// hold. To be called when the statement has changed all of its rows.
  runtime::Task<SqlStatus> Finish();
  /// The part of that which brings inline views up to date.
  runtime::Task<SqlStatus> KeepViews();
  /// The part that checks deferrable unique constraints. `may_defer` false: also deferred ones.
  runtime::Task<SqlStatus> CheckUnique(bool may_defer);
  /// Whether Finish has more to do than KeepViews.
  bool has_checks() const {
    return !needs_.empty() || spilled_needs_ != nullptr || !lost_keys_.empty() ||
           !unchecked_.empty();
  }

  // For a table with AFTER triggers, among which foreign keys take their turn (after_events.h).

  /// False: Update and Remove leave NoteLostKeys to the caller.
  void set_notes_lost_keys(bool notes) { notes_lost_keys_ = notes; }
  /// Notes for Finish that the row's key has changed, or (`after` null) is gone. `moved`: the row
  /// is now in another partition.
  void NoteLostKeys(const Row& before, const Row* after, bool moved = false);
  /// Finish adds the references that have no parent to `missing`, instead of failing.
  void ReportMissingParents(std::set<std::string>* missing) { missing_parents_ = missing; }
  /// Checks those of the row's references again.
  runtime::Task<SqlStatus> RecheckParents(const Row* row, const std::set<std::string>* missing);

 private:
  struct Entry {
    std::string key;
    std::string value;
    const catalog::Index* index;
    bool unique;  // there must be no other
    /// Of a deferrable constraint: no other key may begin with so many of its bytes; 0: any may.
    std::size_t values_size = 0;
  };
  struct Record {
    std::string key;             // whole
    std::vector<Entry> entries;  // without those of inverted indexes, which may be very many
    ValueRecords values{};
  };

  enum class Version : std::uint8_t { kNew, kStored };
  /// `other`: the row on the other side of an update that keeps its key. An index whose expressions
  /// may drift is left out if the update does not concern it.
  runtime::Task<SqlResult<Record>> RecordOf(const Row* row, std::string key,
                                            Version version = Version::kNew,
                                            const Row* other = nullptr);
  Entry MakeEntry(const TableRules::Entry& rule, const Row& row, std::string_view row_key,
                  Row values) const;
  /// The part of RecordOf for an index that records values.
  runtime::Task<SqlStatus> AddDrifting(const TableRules::Entry* rule, const Row* row,
                                       Version version, Record* out);
  IndexedRow IndexedRowOf(const Row& row, const Record& record) const;
  /// Drops what a writer has indexed before an online build reached the row.
  runtime::Task<SqlStatus> DropRecorded(std::vector<Record>* records);
  std::string KeyOf(const Row& row) const;
  /// Error: 54000.
  static SqlStatus CheckPendingKeys(std::size_t count);
  /// Nullopt removes the key.
  SqlStatus Write(std::string key, std::optional<std::string> value);
  SqlStatus Put(const Row& row, const Record& record);
  /// Moves the plain entries of a row that keeps its key from both records to `later_`.
  void DeferChangedEntries(Record& old, Record& now);
  /// The same for a row that MayBeLarge.
  runtime::Task<SqlStatus> PutLarge(const Row* row, const Record* record);
  /// Those of rows that were just put.
  runtime::Task<SqlStatus> InsertInvertedEntries(const Batch* rows,
                                                 const std::vector<Record>* records);
  // uniqueness.cc
  /// A key that is about to be written. `index`: no other row may have it yet, and `row` wants it.
  struct Claim {
    std::string key;
    const catalog::Index* index = nullptr;
    const Row* row = nullptr;
  };
  /// Locks the keys, and then decides who has them. `inserts`: all are of new rows. Error: 23505.
  runtime::Task<SqlStatus> Take(std::vector<Claim> claims, bool inserts = false);
  runtime::Task<SqlStatus> TakeAll(const std::vector<Record>* records, const Batch* rows);
  /// Leaves the row's keys to the session's PostponedKeys. False: they are still to be checked.
  runtime::Task<SqlResult<bool>> Postpone(const Record* record, const Row* row);
  /// Leaves the unique keys to the commit (conditional_keys.h), after which the rows must be
  /// written by PutIfAbsent. False: they are still to be checked.
  bool MakeConditional(const std::vector<Record>& records, const Batch& rows);
  SqlStatus PutIfAbsent(const Row& row, const Record& record);
  /// What a key holds; where it is locked first, nobody changes that any more.
  runtime::Task<SqlResult<std::optional<std::string>>> Look(std::string key);
  /// Look for ON CONFLICT, with the locks of LockArbiterKeys.
  runtime::Task<SqlResult<std::optional<std::string>>> LookUpArbiter(std::string key,
                                                                     ConflictLock lock);
  /// Without a `lock`, only keys that have no value are locked.
  runtime::Task<SqlResult<std::map<std::string, std::optional<std::string>>>> LockArbiterKeys(
      std::vector<std::string> keys, ConflictLock lock);
  /// The key of the row that has a unique index entry; nullopt: there is none.
  runtime::Task<SqlResult<std::optional<std::string>>> FindByEntry(std::string key,
                                                                   ConflictLock lock);
  /// As locks(), and also at repeatable read.
  bool locks_unique_keys() const;
  /// Whether keys are locked before they are written.
  bool locks() const;
  runtime::Task<SqlStatus> RefuseTaken(const std::vector<Record>* records, const Batch* rows);
  runtime::Task<SqlStatus> RefuseTakenEntries(const std::vector<Record>* records,
                                              const Batch* rows);
  runtime::Task<SqlStatus> RefuseTaken(const catalog::Index* index, std::vector<std::string> keys,
                                       const Batch* rows);
  /// Which of the keys is there already, or comes twice; empty: none.
  runtime::Task<SqlResult<std::optional<std::size_t>>> FirstTaken(std::vector<std::string> keys);
  /// Takes the unique keys that an updated row gets.
  runtime::Task<SqlStatus> TakeChanged(const Record* old, const Record* now, const Row* after);
  runtime::Task<SqlStatus> Fetch(std::vector<std::string> keys, ConflictLock lock);
  /// The keys of the record that the arbiters decide by, with whether each is the row's own.
  std::vector<std::pair<std::string, bool>> ArbiterKeys(const Record& record,
                                                        const Arbiters& arbiters) const;

  // deferrable_unique.cc
  /// Notes the values of deferrable constraints that `now` has and `old`, which may be null, lacks.
  runtime::Task<SqlStatus> NoteUnchecked(const Row* row, const Record* now, const Record* old);
  runtime::Task<SqlStatus> CheckExclusions();
  runtime::Task<SqlStatus> CheckNoted(const TableRules::Entry* rule, bool defers);

  // parent_checks.cc
  /// Error: 23503, a key with MATCH FULL is partly NULL.
  SqlStatus NeedParents(const Row& row, const Row* before);
  /// Whether it is time for SpillNeeds, which moves them to a sorter.
  bool has_many_needs() const;
  runtime::Task<SqlStatus> SpillNeeds();
  runtime::Task<SqlStatus> CheckSpilledParents();
  /// `rechecks`: triggers have run since the rows were written, and may have changed them.
  runtime::Task<SqlStatus> CheckParents(bool rechecks);
  /// Has the rows stay that are referred to, with their keys.
  runtime::Task<SqlStatus> HoldParents();
  struct Need;
  /// Fails for a reference without a parent, unless that is to be decided later.
  runtime::Task<SqlStatus> RefuseOrphan(const Table* parent, const std::string* id,
                                        const Need* need, bool rechecks);

  // foreign_keys.cc
  /// The index entry of a lost key, if that has yet to be locked; else "".
  std::string UnlockedEntryOf(const TableRules::Child& child, const Row& values) const;
  /// Whether one statement may act on many lost keys. Those that are settled so leave lost_keys_.
  bool CanTellTogether() const;
  runtime::Task<SqlStatus> TellChildrenTogether();
  struct LostKey;
  runtime::Task<SqlStatus> TellChildOfAll(const TableRules::Child* child,
                                          std::vector<LostKey*> keys);
  /// Nobody refers to the row any more who has not been seen.
  runtime::Task<SqlStatus> Unhold(std::string row_key);
  runtime::Task<SqlStatus> TellChild(const TableRules::Child* child, Row keys,
                                     std::optional<Row> now);
  /// `may_defer`: it is NO ACTION, which the transaction may put off.
  runtime::Task<SqlStatus> RefuseReferred(const TableRules::Child* child, Row keys, bool may_defer);

  const TableRules& rules_;
  Execution& x_;
  const Table& table_;
  std::shared_ptr<ViewMaintainer> views_;  // null: it has none
  bool replica_ = false;                   // session_replication_role, if it has foreign keys
  bool has_deferrable_ = false;            // or an exclusion constraint
  bool has_inverted_ = false;  // or value records, which are written with inverted entries
  bool has_value_records_ = false;
  ValueRecordReader value_records_{x_};
  bool notes_lost_keys_ = true;
  bool remembers_ = false;  // Look adds to prefetched_
  std::set<std::string>* missing_parents_ = nullptr;
  SortedEntries* later_ = nullptr;
  std::string last_key_;
  std::map<std::string, std::optional<std::string>> prefetched_;  // see LockArbiterKeys
  std::vector<std::string> reserved_;  // keys without a value that ON CONFLICT has locked
  std::map<const catalog::Index*, std::shared_ptr<RowStore>> unchecked_;  // for CheckUniqueValues
  /// What must be there once the statement has changed all of its rows.
  struct Need {
    const catalog::ForeignKey* key;
    Row values;
    std::string parent{};  ///< the key that says whether the row is there; "": a query does
  };
  std::map<std::string, Need> needs_;
  std::shared_ptr<Sorter> spilled_needs_;  // null: all are in needs_
  bool has_too_many_parents_ = false;      // to lock each
  /// What must not be referred to then.
  struct Doubt {
    const TableRules::Child* child;
    Row values;
    bool may_defer = true;
  };
  std::vector<Doubt> doubts_;
  /// A key whose referential action is still to be done. It waits for the end of the statement,
  /// which has read its rows before and would write over what the action does to them.
  struct LostKey {
    const TableRules::Child* child;
    Row values;
    std::optional<Row> now;  ///< nullopt: the row was deleted
  };
  std::vector<LostKey> lost_keys_;
};

/// "Failing row contains (1, abc, null).", with the columns that the user may see; "": none.
std::string FailingRowDetail(const SessionState& session, const Table& table, const Row& row);
/// "Key (a, b)=(1, 2)"; "": the user may not see those columns. `values`: one for each.
std::string TextOfKey(const SessionState& session, const Table& table, std::span<const int> columns,
                      const Row& values);
/// 23505. `row`: all columns.
SqlError DuplicateKey(const SessionState& session, const Table& table, const catalog::Index& index,
                      const Row& row);

/// Checks a deferrable unique constraint. Each of `values` is the beginning of an index key, and
/// then the values of the constraint's columns. Error: 23505.
runtime::Task<SqlStatus> CheckUniqueValues(Execution* execution, const Table* table,
                                           const catalog::Index* index, Batch values);
/// Repeats checks that failed and were deferred. Error: 23503.
runtime::Task<SqlStatus> RecheckForeignKey(Execution* execution, const Table* table,
                                           const catalog::ForeignKey* key, Batch events);

/// Whether rows and index entries that are written for one version of a table fit the other.
bool HasSameLayout(const Table& was, const Table& is);

}  // namespace coterie::sql
