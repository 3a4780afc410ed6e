#pragma once

#include "sql/session.h"

namespace coterie::sql {

/// Refuses a delimiter, quote and NULL text that could not be told apart [PG15 COPY]. Errors:
/// 22023, 0A000.
SqlStatus CheckCopyCharacters(const CopyOrder& order);

}  // namespace coterie::sql
