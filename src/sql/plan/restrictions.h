#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "sql/estimate/estimator.h"
#include "sql/plan/table_scan.h"

/// What the conditions of a scan say about values of its table, whichever index has those.
namespace coterie::sql::indexing {

/// A tree of AND and OR. A leaf tests a column or expression of the table against a value that is
/// known before the scan, or is of no use to an index.
struct Restriction {
  enum class Shape : std::uint8_t { kOther, kTest, kAnd, kOr };

  Shape shape = Shape::kOther;
  ExprPtr condition{};  ///< what it stands for
  std::vector<Restriction> children{};

  // Of a kTest.
  const Expr* subject = nullptr;  ///< within `condition`
  KeyTest test{};                 ///< without its part and its value
  ExprPtr value{};
  /// Whether the keys that the test selects are exactly those of the rows that pass.
  bool exact = true;
  std::size_t conjunct = 0;  ///< the one of TableConditions that it is in
  std::size_t weight = 1;    ///< about how many spans it makes, as far as the text tells

  /// Whether it is a test that leaves one value, which may be NULL.
  bool fixes_value() const;
};

struct TableConditions {
  std::vector<ExprPtr> given{};
  /// The same as conjuncts in normal form, and for each its restriction and its index in `given`.
  std::vector<ExprPtr> conjuncts{};
  std::vector<Restriction> restrictions{};
  std::vector<std::size_t> origins{};
  std::size_t weight = 0;      ///< of all tests
  bool contradictory = false;  ///< no row passes
  bool is_volatile = false;
};

/// `own`: the columns of the table.
TableConditions AnalyzeConditions(std::span<const ExprPtr> conditions, const ColumnSet& own,
                                  Estimator& estimator);

/// The number of elements of an array that is written out; 0: it is another.
std::size_t WrittenLength(const Expr& array);

}  // namespace coterie::sql::indexing
