#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sql/types/function.h"
#include "sql/types/inverted/key_query.h"

namespace coterie::sql {

/// The argument of an operator that is not the indexed value.
struct KeyOperand {
  const Datum& value;  ///< never NULL
  Oid type;
  Oid indexed_type;  ///< never a domain
  const CallContext& context;
};

/// A strict function of two arguments that an inverted index can search by. `x op ANY (array)` is
/// derived from it.
struct IndexedOperator {
  /// Its name in pg_proc, or "=" for the equality of the type's default order.
  std::string_view function;
  std::size_t indexed_argument;  ///< 0 or 1
  /// Takes time about linear in the operand. It cannot fail: for an operand that the function would
  /// reject, or that is too complex, it returns KeyQuery::All().
  KeyQuery (*query)(const KeyOperand& operand);
};

/// How the values of an operator class are stored in an inverted index, and searched. The keys are
/// a stored format: they must never change, nor depend on settings.
struct KeyScheme {
  /// Appends the keys of a value that is not NULL, in any order and perhaps repeated. It may run on
  /// any thread. `type` is never a domain.
  SqlStatus (*add_keys)(const Datum& value, Oid type, std::vector<std::string>& keys);
  std::span<const IndexedOperator> operators;
};

/// One key for each value, which sorts as the values do. The planner matches comparisons to it as
/// it does to a B-tree.
extern const KeyScheme kScalarKeys;
extern const KeyScheme kArrayKeys;
extern const KeyScheme kJsonbKeys;
extern const KeyScheme kJsonbPathKeys;
extern const KeyScheme kRangeKeys;  ///< also of multiranges
extern const KeyScheme kNetworkKeys;

// These are defined beside their types.
extern const KeyScheme kTsvectorKeys;
extern const KeyScheme kTrigramKeys;
extern const KeyScheme kDualTrigramKeys;  ///< the trigrams of both LetterSets
extern const KeyScheme kHstoreKeys;
extern const KeyScheme kLtreeKeys;
extern const KeyScheme kLtreeArrayKeys;

}  // namespace coterie::sql
