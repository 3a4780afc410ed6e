#pragma once

#include <map>
#include <string>
#include <vector>

#include "sql/bind/scope.h"
#include "sql/parse/parser.h"

namespace coterie::sql {

/// What the binder made of each node of a stored definition, for print/. While a session has one
/// (SessionState::bind_trace), its binders inline no function, apply no policy and check no
/// privilege, so what they return must not be executed.
struct BindTrace {
  struct Item {
    std::vector<VisibleColumn> columns{};  ///< that it adds to its query
    Source source{};                       ///< empty for a join
    TablePtr relation{};                   ///< null: it names no table, view or sequence
  };

  /// Keeps the first tree. Later ones belong to the views, domains and defaults that it uses.
  void KeepTree(const Parsed& parsed) {
    if (tree.statement == nullptr) tree = parsed;
  }

  Parsed tree;
  std::map<const Node*, ExprPtr> values;  ///< of expressions, before their context coerces them
  std::map<const Node*, Item> items;      ///< of FROM
  std::map<const Node*, std::vector<VisibleColumn>> stars;
};

}  // namespace coterie::sql
