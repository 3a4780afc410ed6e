#pragma once

#include "coterie/sql.pb.h"

namespace coterie::sql {

/// Whether the index is that of an EXCLUDE constraint. Then each of its parts has an operator.
inline bool IsExclusion(const catalog::Index& index) {
  return !index.parts().empty() && !index.parts(0).exclusion_operator().empty();
}

}  // namespace coterie::sql
