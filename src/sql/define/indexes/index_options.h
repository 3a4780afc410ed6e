#pragma once

#include <string_view>

#include "coterie/sql.pb.h"
#include "sql/types/inverted/operator_classes.h"

// The options of access methods and operator classes. They tune PostgreSQL's own structures, so
// they are checked and recorded, and have no effect. Each is given as "name=value".

namespace coterie::sql {

/// Requires: the method is not btree. Error: 22023.
SqlStatus CheckMethodOption(Oid method, std::string_view option);
/// Error: 22023.
SqlStatus CheckClassOption(const OperatorClass& operator_class, std::string_view option);

/// Error: 22023.
SqlStatus CheckOptionsTogether(const catalog::Index& index);
/// Of the value of a vector index. `type` is no domain. Errors: 22023, 54000, 0A000.
SqlStatus CheckIndexedDimensions(const catalog::Index& index, Oid type, std::int32_t modifier);

}  // namespace coterie::sql
