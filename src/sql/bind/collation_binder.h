#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "sql/bind/binder.h"
#include "sql/catalog/collations.h"
#include "sql/expr/collations.h"

namespace coterie::sql {

/// The part of a Binder that applies collations [PG15 §24.2.2]. It lives for one call. Errors of
/// all: 42P21, collations conflict; 42P22, none can be determined; 0A000.
class CollationBinder {
 public:
  using Exprs = std::vector<ExprPtr>;

  explicit CollationBinder(Binder& binder) : binder_(binder) {}

  SqlResult<ExprPtr> BindCollate(const PgQuery__CollateClause& clause);
  /// COLLATION FOR (value). Error: 42804.
  SqlResult<ExprPtr> BindCollationFor(const Expr& value);
  /// As DerivationOf, but two different explicit collations are an error.
  SqlResult<Derivation> Derive(std::span<const ExprPtr> operands) const;
  /// The same for the two sides of a set operation. `compares`: they may not be in conflict.
  SqlResult<Derivation> Merge(Derivation a, Derivation b, bool compares) const;

  /// A call, a comparison, ANY, ALL, GREATEST or LEAST as the collation of its arguments has it.
  /// `sign`: its operator, if it was written with one. Requires: nothing shares `operation`.
  SqlResult<ExprPtr> Apply(ExprPtr operation, std::string_view sign = {});
  /// The same for min and max. Returns the collation of the result.
  SqlResult<Derivation> ApplyToAggregate(FunctionCall* call, Exprs* arguments);

  enum class Use : std::uint8_t { kEquality, kOrder };
  /// The collation by whose sort keys `value` is grouped or sorted; 0: by its own bytes.
  SqlResult<Oid> KeyCollation(const Expr& value, Use use) const;
  /// The sort key of `value`; itself if `collation` is 0. Requires: KeyCollation has returned that.
  ExprPtr KeyBy(Oid collation, ExprPtr value) const;
  /// Both in one.
  SqlResult<ExprPtr> KeyOf(ExprPtr value, Use use) const;

  /// Before `values` are compared with the columns of `query`, replaces each pair by its sort keys
  /// where those are needed. Returns whether it has changed any.
  SqlResult<bool> ApplyToSubquery(std::string_view sign, std::span<ExprPtr> values, Query* query,
                                  int location);

 private:
  SqlResult<CollationRules> RulesOf(Oid collation) const;
  /// Of an operation whose collation has been derived; 0: the plain functions are right for it.
  Oid CollationOf(const Expr& operation) const;
  /// Error: 0A000, the value is composite, and the collation of a field would count.
  SqlStatus CheckFields(const Expr& value, Use use) const;
  SqlStatus CheckFields(Oid type, std::int32_t modifier, Use use) const;
  SqlStatus CheckField(Oid collation, Use use) const;
  SqlResult<ExprPtr> ApplyToComparison(ExprPtr operation, std::string_view sign,
                                       const CollationRules& rules) const;

  Binder& binder_;
};

}  // namespace coterie::sql
