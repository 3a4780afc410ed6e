#pragma once

#include "sql/bind/binder.h"

namespace coterie::sql {

/// For what is run without parameter values. Error: 42P02, the binder has met `$1` or its like.
inline SqlStatus RefuseParameters(const Binder& binder) {
  const SqlResult<std::vector<Oid>> types = binder.Parameters();
  if (types && types->empty()) return {};
  return Refuse("42P02", "this statement takes no parameters");
}

}  // namespace coterie::sql
