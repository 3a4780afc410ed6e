#pragma once

#include "sql/catalog/publications.h"
#include "sql/run/execution.h"

namespace coterie::sql {

/// The actions that a statement must write to the change log; mostly none.
ActionSet ActionsToLog(const Execution& x, const TablePtr& table);

/// Writes a statement's changes of one table to the change log (catalog/change_log.h).
class ChangeLogger {
 public:
  /// Both outlive it.
  ChangeLogger(Execution& execution, const TablePtr& table);

  /// False: no publication needs the table's changes one by one.
  bool is_needed() const { return actions_ != 0; }
  /// Adds a change that was just made. `before` null: an insert. `after` null: a delete.
  runtime::Task<SqlStatus> Add(const Row* before, const Row* after);

 private:
  Execution& x_;
  const Table& table_;
  ActionSet actions_;
  bool has_record_ = false;
};

}  // namespace coterie::sql
