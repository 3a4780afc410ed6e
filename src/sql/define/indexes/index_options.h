#pragma once

#include <string_view>

#include "sql/types/inverted/operator_classes.h"

// The options of access methods and operator classes. They tune PostgreSQL's own structures, so
// they are checked and recorded, and have no effect. Each is given as "name=value".

namespace coterie::sql {

/// Requires: the method is not btree. Error: 22023.
SqlStatus CheckMethodOption(Oid method, std::string_view option);
/// Error: 22023.
SqlStatus CheckClassOption(const OperatorClass& operator_class, std::string_view option);

}  // namespace coterie::sql
