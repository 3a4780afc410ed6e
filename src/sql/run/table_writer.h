#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sql/plan/write.h"
#include "sql/run/execution.h"

namespace coterie::sql {

class InlineViews;
class Sorter;

/// Writes a table's rows and all that goes with them, by its rules. Errors: 23502, 23505, 23514,
/// 23503 and those of expressions. Nothing of a call is written if it fails.
class TableWriter {
 public:
  /// All outlive it.
  TableWriter(const TableRules& rules, Execution& execution);

  /// `rows`: the values of all columns. Generated ones are filled in.
  /// `key`: of the only one, behind the table's prefix; "": each has its own.
  runtime::Task<SqlStatus> Insert(Batch* rows, std::string key = {});
  /// Puts rows that are there into indexes that are new. `rows`: the values of all columns, and
  /// behind them the row's own key. Entries that need no uniqueness check go to `later`, as rows of
  /// key and value (NULL for a removal).
  runtime::Task<SqlStatus> Index(const Batch* rows, Sorter* later);
  /// Writes those entries. A shard checks and stores neighbouring keys several times as fast.
  runtime::Task<SqlStatus> WriteSorted(Sorter* entries);
  /// As Index, while others write to them: they may have put rows there already.
  runtime::Task<SqlStatus> IndexAgain(const Batch* rows);
  /// `key`: of the row, behind the table's prefix.
  runtime::Task<SqlStatus> Update(std::string key, Row before, Row* after);
  /// With `later`, as in Index, the indexes must not be read before WriteSorted.
  runtime::Task<SqlStatus> Remove(std::string key, Row row, Sorter* later = nullptr);
  /// Whichever of the three it takes, in a table without a primary key.
  runtime::Task<SqlStatus> Replace(std::string key, std::optional<Row> before,
                                   std::optional<Row> after);

  /// The key of a row that `row` would be in the way of, by one index or, null, any that is unique;
  /// empty: there is none.
  runtime::Task<SqlResult<std::optional<std::string>>> FindConflict(Row* row,
                                                                    const catalog::Index* index);
  /// What the row behind a key has.
  runtime::Task<SqlResult<Row>> Read(std::string key);

  /// Does the actions of foreign keys, and checks that the keys hold. To be called when the
  /// statement has changed all of its rows.
  runtime::Task<SqlStatus> Finish();
  /// The part of that which brings inline views up to date.
  runtime::Task<SqlStatus> KeepViews();

 private:
  struct Entry {
    std::string key;
    std::string value;
    const catalog::Index* index;
    bool unique;  // there must be no other
  };
  struct Record {
    std::string key;  // whole
    std::vector<Entry> entries;
  };

  runtime::Task<SqlStatus> Check(Row* row);
  runtime::Task<SqlResult<Record>> RecordOf(const Row* row, std::string key);
  std::string KeyOf(const Row& row) const;
  SqlStatus Put(const Row& row, const Record& record);
  /// The same for a row that MayBeLarge.
  runtime::Task<SqlStatus> PutLarge(const Row* row, const Record* record);
  // uniqueness.cc
  /// A key that is about to be written. `index`: no other row may have it yet, and `row` wants it.
  struct Claim {
    std::string key;
    const catalog::Index* index = nullptr;
    const Row* row = nullptr;
  };
  /// Locks the keys, and then decides who has them. Error: 23505.
  runtime::Task<SqlStatus> Take(std::vector<Claim> claims);
  runtime::Task<SqlStatus> TakeAll(const std::vector<Record>* records, const Batch* rows);
  /// What a key holds; where it is locked first, nobody changes that any more.
  runtime::Task<SqlResult<std::optional<std::string>>> Look(std::string key);
  /// Whether keys are locked before they are written.
  bool locks() const;
  runtime::Task<SqlStatus> RefuseTaken(const std::vector<Record>* records, const Batch* rows);
  runtime::Task<SqlStatus> RefuseTakenEntries(const std::vector<Record>* records,
                                              const Batch* rows);
  runtime::Task<SqlStatus> RefuseTaken(const catalog::Index* index, std::vector<std::string> keys,
                                       const Batch* rows);
  /// Which of the keys is there already, or comes twice; empty: none.
  runtime::Task<SqlResult<std::optional<std::size_t>>> FirstTaken(std::vector<std::string> keys);
  SqlError Duplicate(const catalog::Index& index, const Row& row) const;

  // foreign_keys.cc
  void NeedParents(const Row& row, const Row* before);
  /// Has the rows stay that are referred to, with their keys.
  runtime::Task<SqlStatus> HoldParents();
  /// Nobody refers to the row any more who has not been seen.
  runtime::Task<SqlStatus> Unhold(std::string row_key);
  /// Notes for Finish that the row's key has changed, or (`after` null) is gone.
  void NoteLostKeys(const Row& before, const Row* after);
  runtime::Task<SqlStatus> TellChild(const TableRules::Child* child, Row keys,
                                     std::optional<Row> now);
  /// `may_defer`: it is NO ACTION, which the transaction may put off.
  runtime::Task<SqlStatus> RefuseReferred(const TableRules::Child* child, Row keys, bool may_defer);

  const TableRules& rules_;
  Execution& x_;
  const Table& table_;
  std::shared_ptr<InlineViews> views_;  // null: it has none
  /// What must be there once the statement has changed all of its rows.
  struct Need {
    const catalog::ForeignKey* key;
    Row values;
    std::string parent{};  ///< the key that says whether the row is there; "": a query does
  };
  std::map<std::string, Need> needs_;
  runtime::Task<SqlResult<bool>> IsThere(const Table* parent, const Need* need);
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

/// "(1, abc, null)", as errors show a row.
std::string TextOfRow(const Table& table, const Row& row);
/// "Key (a, b)=(1, 2)".
std::string TextOfKey(const Table& table, std::span<const int> columns, const Row& row);

}  // namespace coterie::sql
