#pragma once

#include <cstddef>

#include "sql/types/error.h"
#include "sql/types/states.h"

namespace coterie::sql::fts {

/// Bounds one call of a function whose work can be the product of its arguments' sizes.
class StepBudget {
 public:
  /// About a second's work.
  static constexpr std::size_t kStepsMax = 200'000'000;

  /// False: the budget is used up. The caller may then stop with any result, since Check fails.
  bool Spend(std::size_t steps) { return (spent_ += steps) <= kStepsMax; }
  bool exhausted() const { return spent_ > kStepsMax; }
  /// Error: 54000.
  SqlStatus Check() const {
    if (!exhausted()) return {};
    return Refuse(state::kTooLarge, "text search takes too many steps for this document and query");
  }

 private:
  std::size_t spent_ = 0;
};

}  // namespace coterie::sql::fts
