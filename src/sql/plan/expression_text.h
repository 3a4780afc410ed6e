#pragma once

#include <functional>
#include <map>
#include <string>

#include "sql/plan/expression.h"

namespace coterie::sql {

/// An expression of an executable plan as EXPLAIN shows it: in SQL's syntax, without oids, places
/// or addresses. Columns and subplans are named by the innermost DisplayScope, if there is one.
std::string DisplayText(const Expr& expression);

/// A value of a row, as EXPLAIN names it.
struct ShownColumn {
  std::string text{};   ///< a name, or the expression that computed it
  std::string table{};  ///< what qualifies the name; "": nothing
  Oid type = 0;
  /// It comes out of a subquery, so an expression that refers to it knows a better name than
  /// `text`.
  bool renamed = false;
};
using ShownRow = std::map<int, ShownColumn>;  ///< by place

/// The names of what a Frame holds.
struct ShownFrame {
  const ShownRow* row;
  const ShownFrame* outer = nullptr;
};

/// `qualified`: with its table.
std::string DisplayText(const ShownColumn& column, bool qualified);

/// While it lives, DisplayText on this thread takes names from it, also within Plan::Details, which
/// knows nothing of the steps around it. Requires: the thread does not suspend meanwhile.
class DisplayScope {
 public:
  struct Names {
    ShownFrame frame;
    bool qualifies = false;  ///< columns of the frame's own row have their tables before them
    const TextStyle* style = nullptr;
    /// Gives "SubPlan 1" or the like. Its frame is the one that the subquery is opened with.
    std::function<std::string(const Expr&, const ShownFrame&)> subplan{};
  };
  explicit DisplayScope(Names names);
  DisplayScope(const DisplayScope&) = delete;
  DisplayScope& operator=(const DisplayScope&) = delete;
  ~DisplayScope();

 private:
  const Names names_;
  const Names* const outer_;
};

/// Cuts a text that is repeated wherever it is referred to, so that nesting cannot multiply it.
std::string Abbreviated(std::string text);

}  // namespace coterie::sql
