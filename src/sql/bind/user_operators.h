#pragma once

#include <string_view>

#include "sql/bind/binder.h"
#include "sql/catalog/resolver.h"

namespace coterie::sql {

/// The part of a Binder that finds the operators of users and extensions. It also applies a user's
/// operator in the constructs that would otherwise compare by the operands' type.
class UserOperatorBinder {
 public:
  UserOperatorBinder(Binder& binder, std::string_view sign, int location);

  /// Null: a built-in operator is meant, or none. `left` 0: it is a prefix. Errors: 42725; 42883,
  /// the written schema has none; those of CheckQualifier.
  SqlResult<FunctionPtr> Choose(Oid left, Oid right) const;
  /// Notes that the statement uses the operator.
  void NoteUse(const catalog::Function& chosen) const;
  /// Whether the constructs below would use a user's operator for these operands.
  bool Applies(Oid left, Oid right) const;

  // Each returns null unless a user's operator is meant. Errors: those of Choose; 42804 or 42809,
  // the operator does not return a boolean.

  /// A call of the operator's function, whose two arguments are the coerced operands.
  SqlResult<ExprPtr> BindComparison(const ExprPtr& left, const ExprPtr& right) const;
  SqlResult<ExprPtr> BindNullIf(const ExprPtr& left, const ExprPtr& right) const;
  SqlResult<ExprPtr> BindDistinct(const ExprPtr& left, const ExprPtr& right, bool distinct) const;
  /// ANY or ALL of an array.
  SqlResult<ExprPtr> BindQuantified(const ExprPtr& left, const ExprPtr& array, bool any) const;

 private:
  Binder& binder_;
  const CatalogNames& names_;
  DottedName name_;
  const int location_;
};

}  // namespace coterie::sql
