#pragma once

#include <cstddef>
#include <map>
#include <span>
#include <utility>
#include <vector>

#include "sql/logical/node.h"

namespace coterie::sql::logical {

/// Classes of columns that conditions make equal, directly or through others.
class Equivalences {
 public:
  struct Class {
    Oid type;       ///< that its members are compared as
    Exprs members;  ///< none: it was merged into another
  };

  /// Takes note of a condition that equates two of the columns. False: it is no such.
  bool Add(const Expr& condition, const ColumnSet& columns);
  /// With the column itself; none if it equals no other.
  std::span<const ExprPtr> ClassOf(const Expr& column, Oid type) const;
  const std::vector<Class>& classes() const { return classes_; }

 private:
  std::size_t Enter(const ExprPtr& column, Oid type);

  std::vector<Class> classes_;
  std::map<std::pair<ColumnId, Oid>, std::size_t> class_of_;
};

}  // namespace coterie::sql::logical
