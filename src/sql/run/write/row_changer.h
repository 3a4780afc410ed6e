#pragma once

#include <array>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sql/run/table_writer.h"
#include "sql/run/write/after_events.h"
#include "sql/run/write/logged_changes.h"

namespace coterie::sql {

/// The one path of a row that INSERT, ON CONFLICT, UPDATE, DELETE, MERGE, COPY or a referential
/// action changes. In PostgreSQL's order: it finds the row's partition, fires BEFORE triggers,
/// tests policies, has a TableWriter check and store the row, queues AFTER triggers, and tests the
/// views' CHECK OPTION. For a view, its INSTEAD OF triggers take the place of all but the last.
///
/// Rows have the columns of the command's table, the *root*, whichever table stores them. Unless
/// ObservesRows, each call goes straight to the TableWriter.
class RowChanger {
 public:
  /// The conditions of WriteCommand::checks, and the wide row that they are about.
  struct Checks {
    const std::vector<Condition>* conditions;
    Frame frame;
    int first_place = 0;       ///< of the root's columns
    int table_oid_place = -1;  ///< -1: there is none
  };
  /// All outlive it.
  RowChanger(const WriteCommand& command, Checks checks, Execution& execution);

  /// Fires the BEFORE STATEMENT triggers. It must come first if ObservesRows.
  runtime::Task<SqlStatus> Begin();
  /// Checks foreign keys and fires the AFTER triggers, or leaves that to the statement around.
  runtime::Task<SqlStatus> Finish();

  /// Whether each row must be computed only after the one before it is written. Requires: Begin.
  bool takes_single_rows() const { return single_rows_; }

  /// Leaves in `*rows` those that were inserted, as they are stored. `tables`, if not null, gets
  /// the OID of each one's table.
  runtime::Task<SqlStatus> Insert(Batch* rows, std::vector<Oid>* tables = nullptr);

  /// A row that exists. A view's has no table and no key.
  struct Found {
    Oid table = 0;
    std::string key{};  ///< behind the table's prefix
    Row row{};
  };
  /// `*after` becomes the row as it is stored. Error: 27000, a trigger has changed the row.
  runtime::Task<SqlStatus> Update(Found found, Row* after, bool may_move = true);
  runtime::Task<SqlStatus> Remove(Found found);
  /// The table that has the row of the last Update, or had that of the last Remove; 0: a trigger
  /// has skipped it.
  Oid changed_table() const { return changed_table_; }

  /// Whether the statement may change a row that it has found. False: it has done so already.
  /// Error: 27000, a statement within it has.
  runtime::Task<SqlResult<bool>> IsUnchanged(std::string whole_key, std::string_view verb);
  /// Tests the checks of a kind on a row of `table`. Errors: 42501, 44000.
  runtime::Task<SqlStatus> Test(RowCheck::Kind kind, const Row* row, Oid table);

  // For ON CONFLICT, which looks for a conflict between the two halves of an insert.

  /// A table that stores rows of the command.
  struct Member {
    Member(TableRulesPtr its_rules, const ColumnMap* its_columns, Execution& execution);

    Row FromRoot(Row row, const Row* own = nullptr) const;
    Row ToRoot(Row row) const;

    const TableRulesPtr rules;
    const ColumnMap* const columns;  ///< null: it has the root's
    TableWriter writer;
    ChangeLogger log;
    // Its row triggers, by IndexOf the event. `before` has INSTEAD OF triggers too.
    std::array<TriggerList, 3> before{};
    std::array<TriggerList, 3> after{};
    std::array<std::optional<std::size_t>, 3> sources{};  ///< of its AFTER events
    std::vector<int> updated{};  ///< its columns that an UPDATE sets, if it has triggers
    bool queues_rows = false;    ///< it has AFTER triggers, so all its rows are events
    bool interleaves = false;    ///< a BEFORE trigger may look at the rows that were written so far
  };
  /// All that comes before a new row is stored. `*row` then has the columns of the result, which
  /// is null if the row is skipped.
  runtime::Task<SqlResult<Member*>> Admit(Row* row);
  /// The rest. `*row` gets the root's columns again.
  runtime::Task<SqlStatus> Store(Member* member, Row* row);
  Member& root() { return root_; }

 private:
  struct Admitted {
    Member* member;
    Row row;
  };
  /// The rows of an Insert that wait to be stored together, and where they go then.
  struct Pending {
    std::vector<Admitted> rows{};
    Batch* out;
    std::vector<Oid>* tables;
  };
  static std::size_t IndexOf(TriggerEvent event) {
    return event == TriggerEvent::kInsert ? 0 : event == TriggerEvent::kUpdate ? 1 : 2;
  }
  bool Causes(TriggerEvent event) const {
    return (command_.events & static_cast<std::uint32_t>(event)) != 0;
  }
  bool Captures(TriggerEvent event) const {
    const AfterEvents::Group* const group = groups_[IndexOf(event)];
    return group != nullptr && (group->old_rows != nullptr || group->new_rows != nullptr);
  }
  bool is_view() const { return !command_.rules->table->is_table(); }

  // row_changer.cc: the statement as a whole.
  void Arm(Member* member);
  /// Locks a partition or a child when the statement first reaches it.
  runtime::Task<SqlResult<Member*>> MemberOf(Oid table);
  runtime::Task<SqlStatus> FinishObserved();
  runtime::Task<SqlStatus> FinishMember(Member* member);
  /// Error: 55006, a trigger has altered the table.
  SqlStatus CheckStillFits(const Table& table) const;
  /// Adds a row of the root to a transition table, if that is wanted.
  runtime::Task<SqlStatus> Capture(TriggerEvent event, const Row* old_row, const Row* new_row);
  /// Queues the member's AFTER event. The rows have its columns.
  runtime::Task<SqlStatus> Queue(Member* member, TriggerEvent event, const Row* old_row,
                                 const Row* new_row, bool acts_on_children = true);
  /// The rows have the member's columns. False: the row is skipped.
  runtime::Task<SqlResult<bool>> FireBefore(Member* member, TriggerEvent event, const Row* old_row,
                                            Row* new_row);

  // row_changes.cc: single rows.
  runtime::Task<SqlResult<Member*>> AdmitAs(Row* row, RowCheck::Kind policies);
  runtime::Task<SqlStatus> CheckBounds(Member* member, Row* row, bool routed);
  runtime::Task<SqlStatus> InsertObserved(Batch* rows, std::vector<Oid>* tables);
  runtime::Task<SqlStatus> StorePending();
  runtime::Task<SqlStatus> StoreAs(Member* member, Row* row, TriggerEvent captured_as);
  /// What follows once a row is stored. `*row` gets the root's columns.
  runtime::Task<SqlStatus> Inserted(Member* member, Row* row, TriggerEvent captured_as);
  /// The found row with the member's columns.
  runtime::Task<SqlResult<Row>> OwnRow(Member* member, const Found* found);
  runtime::Task<SqlStatus> UpdateObserved(Found found, Row* after, bool may_move);
  /// Deletes the row from its partition and inserts it into another. `before` and `*after` have the
  /// member's columns; `*after` gets the root's.
  runtime::Task<SqlStatus> Move(Member* member, Found found, Row before, Row* after);
  runtime::Task<SqlStatus> RemoveObserved(Found found);
  /// Fires the BEFORE triggers of an existing row. False: it is not to be changed.
  runtime::Task<SqlResult<bool>> MayChange(Member* member, const Found* found, const Row* before,
                                           Row* after);

  const WriteCommand& command_;
  const Checks checks_;
  Execution& x_;
  const bool observed_;
  AfterEvents own_events_;
  AfterEvents* const events_;
  Member root_;
  std::map<Oid, Member> descendants_;
  std::array<AfterEvents::Group*, 3> groups_{};  // null: the root's triggers need none
  CatalogPtr catalog_;                           // in which it began, if it is observed
  Pending* pending_ = nullptr;
  bool single_rows_ = false;
  Oid changed_table_ = 0;
};

}  // namespace coterie::sql
