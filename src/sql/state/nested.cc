#include "sql/state/nested.h"

#include "sql/guard.h"
#include "sql/state/node_memory.h"

namespace coterie::sql {

SqlStatus NestingLevel::Check() {
  constexpr int kUnchargedLevels = 8;
  constexpr std::size_t kLevelBytes = 16U << 10;
  if (session_.depth > kDepthMax) {
    SqlError error = TooDeep();
    error.hint = "Routines and their statements can be nested 2000 levels deep.";
    return std::unexpected(std::move(error));
  }
  if (session_.depth <= kUnchargedLevels) return {};
  memory_ = runtime::Reservation(session_.memory);
  if (!memory_.TryGrow(kLevelBytes)) return std::unexpected(OutOfNodeMemory(memory_));
  return CheckStack();
}

bool TakesParameters(const Node* statement) {
  switch (statement->node_case) {
    case COT_NODE(SELECT_STMT):
      return statement->select_stmt->into_clause == nullptr;
    case COT_NODE(INSERT_STMT):
    case COT_NODE(UPDATE_STMT):
    case COT_NODE(DELETE_STMT):
    case COT_NODE(MERGE_STMT):
    case COT_NODE(CALL_STMT):
      return true;
    default:
      return false;
  }
}

SqlResult<NestedStatements*> NestedStatementsOf(SessionState& session) {
  if (session.nested != nullptr) return session.nested;
  return Refuse("0A000", "a user-defined function cannot be called here");
}

}  // namespace coterie::sql
