#pragma once

#include <optional>

#include "sql/catalog/column_set.h"
#include "sql/expr/expression.h"
#include "sql/types/inverted/key_scheme.h"

namespace coterie::sql {

/// How a condition turns its operand into a query over the keys of an inverted index.
struct KeyOperation {
  const IndexedOperator* indexed = nullptr;
  bool is_any = false;  ///< the operand is an array, and any of its elements may match
  Oid operand_type = 0;
  Oid indexed_type = 0;

  KeyQuery QueryFor(const Datum& operand, const CallContext& context) const;
};

/// A column or an expression that an inverted index holds the keys of.
struct KeyedValue {
  const KeyScheme* scheme = nullptr;
  Oid type = 0;
  ColumnId column = -1;
  const Expr* expression = nullptr;  ///< instead of a column
};

struct IndexedCall {
  KeyOperation operation;
  ExprPtr operand;  ///< it may have columns of the same table
};
/// Nullopt: the condition is not one of the scheme's operators over that value.
std::optional<IndexedCall> MatchIndexedCall(const Expr& condition, const KeyedValue& value);

}  // namespace coterie::sql
