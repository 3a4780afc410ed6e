#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "sql/expr/expression.h"

namespace coterie::sql {

/// The variables of a routine, as its statements name them. See Binder::SetVariables.
///
/// A variable is an expression over kParameter nodes that have their types. The binder adds those
/// to its parameters, so the slots may be numbered as they are first used.
class Variables {
 public:
  virtual ~Variables() = default;

  struct Found {
    ExprPtr value{};  ///< a new expression; null: there is no such variable
    /// How many of the words named it. The binder takes the others for the names of fields.
    std::size_t words = 0;
  };
  /// `words`: a column reference without a trailing `*`, such as label.variable.field.
  virtual SqlResult<Found> Find(std::span<const std::string_view> words) = 0;
  /// $1, $2 and so on. Null: there is none.
  virtual SqlResult<ExprPtr> FindNumbered(int number) = 0;

  /// What a name means that is both a variable and a column. Find is not asked for a column's name
  /// under kUseColumn.
  enum class Conflict : std::uint8_t { kError, kUseVariable, kUseColumn };
  virtual Conflict conflict() const = 0;
};

}  // namespace coterie::sql
