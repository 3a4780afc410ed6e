#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include "sql/run/execution.h"

// Calls whose rows come from a cursor: see SessionFunction::open.

namespace coterie::sql {

/// A cursor that can tell where its rows come from.
class LocatedCursor : public Cursor {
 public:
  /// For the context of an error in that row of the last batch.
  virtual std::string LocationOf(std::size_t row) const = 0;
};

/// The call's records, one in each row, whose fields have passed the call's `checks`. From the
/// second scan with the same arguments on, or from the first if `will_repeat`, the execution keeps
/// the records for later scans. `call` and `x` outlive the result. Error: 42601.
SqlResult<std::unique_ptr<Cursor>> OpenStreamedCall(const Expr& call, Row arguments,
                                                    bool will_repeat, Execution& x);

}  // namespace coterie::sql
