#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "sql/plan/nodes.h"
#include "txn/options.h"

/// The steps that change tables.
namespace coterie::sql {

class ViewQuery;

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
  };
  std::vector<Entry> entries{};
  /// Tables whose foreign keys refer to this one.
  struct Child {
    TablePtr table;
    const catalog::ForeignKey* key;
  };
  std::vector<Child> children{};
  /// An inline view that is made from it.
  struct View {
    std::shared_ptr<const TableRules> rules;
    mutable std::shared_ptr<ViewQuery> query{};  ///< null until a row is written
  };
  std::vector<View> views{};
};
using TableRulesPtr = std::shared_ptr<const TableRules>;

struct Assignment {
  int column;
  ExprPtr value;
};

/// What an INSERT does, apart from where its rows come from and from its expressions over them.
struct InsertTarget {
  TableRulesPtr rules;
  std::vector<int> columns{};       ///< of the table, by those of the source
  std::vector<ExprPtr> defaults{};  ///< by column of the table; null: the source has it, or NULL
  enum class Conflict : std::uint8_t { kError, kNothing, kUpdate } conflict = Conflict::kError;
  const catalog::Index* arbiter = nullptr;  ///< null: any unique index
  bool counts = false;                      ///< its rows are what the statement's tag tells
  bool gather = false;  ///< the source may read the table: all of it is taken before the first row
};

/// Inserts what `source` gives. Its own wide row has the table's columns and behind them, for ON
/// CONFLICT, those that were to be inserted.
struct Insert final : Plan, InsertTarget {
  PlanPtr source;  ///< opened with the row around the statement
  std::vector<Assignment> assignments{};
  Condition condition{};  ///< of DO UPDATE
  std::vector<ExprPtr> returning{};
  COT_PLAN_STEP;
};

/// Has nobody else change the rows that `inner` finds until the transaction ends. Who has waited
/// for one looks at it as it is then: it stays if the condition still holds.
struct LockRows final : Plan {
  PlanPtr inner;
  struct Target {
    TablePtr table;
    Places places{};    ///< of all of its columns
    int key_place = 0;  ///< of the row's own key
    txn::LockMode mode = txn::LockMode::kExclusive;
    bool whole = false;  ///< nor may anybody refer to it
    txn::IfLocked if_locked = txn::IfLocked::kWait;
  };
  std::vector<Target> targets{};
  Condition condition{};
  std::string_view words{};  ///< "FOR UPDATE"; "": UPDATE and DELETE, which lock at read committed
  COT_PLAN_STEP;
};

/// What an UPDATE or DELETE does, apart from which rows it finds and from its expressions over
/// them.
struct ModifyTarget {
  TableRulesPtr rules;
  bool remove = false;
  bool joins = false;  ///< it has FROM or USING, so a row may be found several times
  bool counts = false;
  bool calls_writers = false;  ///< a function of its expressions may change the rows that it found
};

/// UPDATE and DELETE of the rows that `inner` finds. All are found before the first is changed.
struct Modify final : Plan, ModifyTarget {
  PlanPtr inner;
  Places places{};    ///< of the table's columns
  int key_place = 0;  ///< of the row's own key
  std::vector<Assignment> assignments{};
  std::vector<ExprPtr> returning{};
  COT_PLAN_STEP;
};

}  // namespace coterie::sql
