#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "sql/catalog/privileges.h"
#include "sql/expr/routine_call.h"
#include "sql/expr/variables.h"
#include "sql/parse/parser.h"
#include "sql/plan/plan_variants.h"
#include "sql/plan/write.h"
#include "sql/serve/statement_tracker.h"
#include "sql/session.h"
#include "sql/state/locks/statement_locks.h"

namespace coterie::sql {

/// A statement that was parsed, and bound if it is a query or changes rows.
struct Statement final : Prepared {
  Parsed parsed{};
  /// Of a query, INSERT, UPDATE or DELETE; else null.
  std::shared_ptr<PlanVariants> plans{};
  PlanPtr plan{};        ///< of COPY TO; else null
  CatalogPtr catalog{};  ///< in which it was bound
  std::string tag{};     ///< before the number of rows: "INSERT 0"
  bool writes = false;
  bool may_write = false;  ///< it calls a volatile routine, which may write
  bool calls_routines = false;
  bool has_effects = false;  ///< Binder::has_effects
  bool calls_redis = false;
  bool locks = false;            ///< FOR UPDATE and its like
  TableUses uses{};              ///< Binder::uses
  StatementLocks table_locks{};  ///< also of the query within a command, and after an error
  std::string search_path{};     ///< along which its names were looked up
  std::string user{};            ///< what "$user" meant in that path
  /// A column that clients are given as text: regclass and its like are names to people.
  std::shared_ptr<const CopyOrder> copy{};
  std::shared_ptr<const Insert> copy_plan{};  ///< COPY FROM
  std::string copy_object{};                  ///< the URL that COPY reads or writes; "": the client

  std::uint64_t stamp = 0;                      ///< PlanStamp when it was bound
  std::shared_ptr<const ProcedureCall> call{};  ///< of CALL; else null
  /// Of a cursor's query: its rows have two more values for each of `row_tables` (AddRowKeys).
  bool for_cursor = false;
  std::vector<Oid> row_tables{};
  const catalog::Bindings* bindings = nullptr;  ///< see NestedSource
  /// Of a nested statement. A query uses them only while it is bound, and a command as it runs.
  Variables* variables = nullptr;
  mutable StatementIdentity identity{};

  /// Whether it is executed by opening a plan.
  bool has_plan() const { return plans != nullptr || plan != nullptr; }
  const Node* node() const { return parsed.statement; }
};
using StatementPtr = std::shared_ptr<const Statement>;

}  // namespace coterie::sql
