#pragma once

#include <functional>
#include <string>
#include <vector>

#include "sql/run/execution.h"

namespace coterie::sql {

/// Runs a statement of our own within the transaction of `around`, whatever its user may do, and
/// says whether it gave a row. `text` names every table with its schema. Its plan is kept as long
/// as the catalog stays as it is, unless `bindings` say what its names mean.
runtime::Task<SqlResult<bool>> RunInner(Execution* around, std::string text, std::vector<Oid> types,
                                        Row parameters,
                                        const catalog::Bindings* bindings = nullptr);

/// Whether the DELETE in `text` would remove a row whose whole key is `wanted`. It changes and
/// locks nothing.
runtime::Task<SqlResult<bool>> FindsRow(Execution* around, std::string text, std::vector<Oid> types,
                                        Row parameters,
                                        std::function<bool(const std::string&)> wanted);

}  // namespace coterie::sql
