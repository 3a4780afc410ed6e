#pragma once

#include <string>
#include <vector>

#include "sql/plan/nodes.h"

/// The steps that read a table.
namespace coterie::sql {

/// Which part of an index is read: its first columns equal values, and the next one equals any of
/// an array's elements or is between two values.
struct Bounds {
  std::vector<ExprPtr> equal{};
  ExprPtr any{};
  ExprPtr low{};
  ExprPtr high{};
  bool low_open = false;  ///< the value itself is not in it
  bool high_open = false;
};

struct TableScan final : Plan {
  TablePtr table;
  const catalog::Index* index = nullptr;  ///< null: in the order of its own keys
  std::vector<Oid> part_types{};          ///< of the index's parts
  bool reverse = false;                   ///< from its end on
  /// For each of the table's first columns, its place in the row; -1: nothing looks at it. The last
  /// one is not -1.
  std::vector<int> places{};
  /// For the same columns: whether a step above looks at it, and not only `condition`.
  std::vector<bool> outputs{};
  int key_place = -1;  ///< for the row's own key, if that is wanted
  Bounds bounds{};
  bool unique = false;   ///< at most one row equals the bounds
  bool covered = false;  ///< all that is looked at is in the index
  /// Whether a step above relies on the order of its rows, or may stop before their end.
  bool ordered = false;
  bool limited = false;
  Condition condition{};
  std::string alias{};
  COT_PLAN_STEP;
};

}  // namespace coterie::sql
