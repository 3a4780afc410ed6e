#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>
#include "sql/catalog/triggers.h"
#include "sql/logical/operands.h"
#include "sql/logical/table_tree.h"
#include "txn/options.h"

// What a statement writes or locks, whichever plan finds the rows.

namespace coterie::sql {

class ViewQuery;

/// When the expressions and the predicate of an index may give another result for the same row.
enum class IndexDrift : std::uint8_t {
  kNever,
  kWithSystem,  ///< after an update of the time zone rules or of the stemmers
  kAnyTime,     ///< with a setting, or with the definition of a function or another object
};

/// What a table's rows must be like, and what is written with each. Expressions are about a row
/// that begins with the table's columns.
struct TableRules {
  TablePtr table;
  std::vector<std::pair<int, ExprPtr>> generated{};  ///< by column
  struct Check {
    std::string name;
    Condition holds;
  };
  std::vector<Check> checks{};
  /// Of an index that is not the table's own order.
  struct Entry {
    const catalog::Index* index;
    std::vector<ExprPtr> parts;
    Condition predicate;  ///< which rows are in it
    IndexDrift drift = IndexDrift::kNever;
    bool is_outdated = false;  ///< its entries were computed by the rules of an earlier release
  };
  std::vector<Entry> entries{};
  /// Tables whose foreign keys refer to this one.
  struct Child {
    TablePtr table;
    const catalog::ForeignKey* key;
    TablePtr parent;   ///< that the key names: this table, or a partitioned table above it
    bool acts = true;  ///< false: DISABLE TRIGGER ALL has turned its action off for this table
  };
  std::vector<Child> children{};
  /// An inline view that is made from it.
  struct View {
    std::shared_ptr<const TableRules> rules;
    mutable std::shared_ptr<ViewQuery> query{};  ///< null until a row is written
  };
  std::vector<View> views{};
  struct Trigger {
    const catalog::Trigger* stored;
    FunctionPtr function{};    ///< null: suppress_redundant_updates_trigger
    Condition when{};          ///< over the columns of OLD, followed by those of NEW
    bool uses_tables = false;  ///< it may read or write tables
  };
  std::vector<Trigger> triggers{};  ///< in the order of firing, disabled ones too
  TableTreePtr tree{};              ///< null: the table has neither parents nor children
  /// The rules of descendants, which are bound when a row of theirs is first written.
  mutable std::map<Oid, std::shared_ptr<const TableRules>> descendants{};
};

using TableRulesPtr = std::shared_ptr<const TableRules>;

/// Why a statement tests a condition on the rows that it writes.
struct RowCheck {
  enum class Kind : std::uint8_t {
    // Policies for the new row, which are tested before its constraints.
    kInsertPolicy,
    kUpdatePolicy,
    // Policies for the row that ON CONFLICT or MERGE is about to change.
    kConflictPolicy,
    kMergeUpdatePolicy,
    kMergeDeletePolicy,
    kView,  ///< WITH CHECK OPTION, which is tested after the row is written
  };
  Kind kind;
  std::string relation;
  std::string policy{};  ///< "": the permissive ones together
};

/// What all statements that change rows have in common.
struct WriteCommand {
  /// Of a table, or of a view whose INSTEAD OF triggers take the rows.
  TableRulesPtr rules;
  std::uint32_t events = 0;        ///< the bits of the TriggerEvents that it may cause
  std::vector<int> updated{};      ///< the columns that SET names
  std::vector<RowCheck> checks{};  ///< their conditions are in the node, and in its step
  bool counts = false;             ///< its rows are what the statement's tag tells
  bool calls_writers = false;  ///< its functions need each row written before the next is computed
};

/// Whether anything can tell in which order, and in which batches, the statement writes its rows.
/// Every shortcut of the write path requires that nothing does.
inline bool ObservesRows(const WriteCommand& command) {
  const TableRules& rules = *command.rules;
  return command.calls_writers || !command.checks.empty() || !rules.triggers.empty() ||
         rules.tree != nullptr;
}

/// What an INSERT does, apart from where its rows come from and from its expressions over them.
struct InsertTarget : WriteCommand {
  std::vector<int> columns{};       ///< of the table, by those of the source
  std::vector<ExprPtr> defaults{};  ///< by column of the table; null: the source has it, or NULL
  std::vector<ExprPtr> inputs{};    ///< of COPY: a row with its domains checked; none: it has none
  enum class Conflict : std::uint8_t { kError, kNothing, kUpdate } conflict = Conflict::kError;
  std::vector<const catalog::Index*> arbiters{};  ///< none: any unique index
};

/// A table whose rows a statement locks.
struct RowLockTarget {
  TablePtr table;
  Places places{};    ///< of all of its columns
  int key_place = 0;  ///< of the row's own key
  txn::LockMode mode = txn::LockMode::kExclusive;
  bool whole = false;  ///< nor may anybody refer to it
  txn::IfLocked if_locked = txn::IfLocked::kWait;
  TableTreePtr tree{};      ///< not null: the place after the key tells the row's table
  bool is_current = false;  ///< WHERE CURRENT OF has locked the row, whatever the snapshot sees
  int version_place = -1;   ///< of the row's xmin, in an executable plan; -1: it is not read
};

/// A WHEN clause of MERGE.
struct MergeAction {
  enum class Kind : std::uint8_t { kNothing, kInsert, kUpdate, kDelete } kind = Kind::kNothing;
  bool matched = false;
  std::vector<int> columns{};  ///< of the table, which get the clause's values
};

/// What an UPDATE, DELETE or MERGE does, apart from which rows it finds and from its expressions
/// over them.
struct ModifyTarget : WriteCommand {
  bool remove = false;
  bool joins = false;  ///< it has FROM or USING, so a row may be found several times
  std::vector<MergeAction> actions{};  ///< none: it is no MERGE
};

/// "Update", "Delete" or "Merge".
inline std::string_view ModifyVerb(const ModifyTarget& target) {
  if (!target.actions.empty()) return "Merge";
  return target.remove ? "Delete" : "Update";
}

}  // namespace coterie::sql
