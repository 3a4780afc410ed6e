#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "sql/bind/binder.h"
#include "sql/expr/type_checks.h"

// The parts of a Binder that know domains, composite values and subscripts. Each lives for one
// call.

namespace coterie::sql {

class DomainBinder {
 public:
  explicit DomainBinder(Binder& binder) : binder_(binder) {}

  /// A value of the domain's base type as one of the domain, if it meets the constraints.
  SqlResult<ExprPtr> ToDomain(ExprPtr value, Oid domain);
  /// A value of a domain as one of its base type; any other as it is. A column stays a column, so
  /// indexes and statistics still apply to it.
  ExprPtr ToBase(ExprPtr value) const;
  /// Of all domains within the type; null: there is nothing to check.
  SqlResult<TypeChecksPtr> ChecksOf(Oid type);
  /// A domain's CHECK, over a row whose only value is VALUE. Errors: 42804, 0A000, 42P02.
  SqlResult<ExprPtr> BindCondition(const std::string& text, TypeRef base);

 private:
  SqlResult<TypeChecksPtr> BindDomainChecks(Oid type);
  SqlResult<TypeChecksPtr> BindMemberChecks(Oid type);

  Binder& binder_;
};

class RowBinder {
 public:
  explicit RowBinder(Binder& binder) : binder_(binder) {}

  /// Whether it is `t.*` or `(value).*`, which stands for several items of a list.
  static bool IsStar(const Node& node);
  /// Requires: IsStar(node).
  SqlStatus ExpandStar(const Node& node, std::vector<Binder::Target>* out);
  /// The items of VALUES or ROW, with their stars expanded.
  SqlResult<std::vector<ExprPtr>> BindList(Nodes items);

  /// Gives ROW(...) or a subquery's whole row the modifier by which its fields stay known.
  void NoteFields(Expr& value);
  /// The whole row of a source from its `columns`: of its row type if it has one.
  ExprPtr WholeRow(const Source& source, std::vector<ExprPtr> columns);

  /// Whether Coerce can convert the value: also by a user's cast, or from a partition's row.
  bool MayCoerce(const ExprPtr& value, Oid type, CastContext context);
  /// Coerce to `record` or a row type, from either. Error: 42846.
  SqlResult<ExprPtr> CoerceRow(ExprPtr value, TypeRef to, CastContext context);

 private:
  SqlStatus ExpandStarNode(const Node& node, std::vector<Binder::Target>* out);
  /// The whole row of a source as it is above the outer joins around that.
  ExprPtr NullIfNotFound(const Source& source, ExprPtr row);
  bool IsDescendant(Oid row_type, Oid ancestor) const;
  SqlResult<ExprPtr> CoerceFields(const Expr& row, const RowShape& shape, TypeRef to,
                                  CastContext context);
  SqlResult<ExprPtr> ToAncestor(ExprPtr row, Oid ancestor);

  Binder& binder_;
};

class SubscriptBinder {
 public:
  explicit SubscriptBinder(Binder& binder) : binder_(binder) {}

  /// `value` with the fields and subscripts that follow it.
  SqlResult<ExprPtr> BindSteps(ExprPtr value, Nodes steps);
  /// One part of Binder::AssignParts. `whole` is not of a domain. Sets `*within_domain` if the part
  /// is inside a value of one.
  SqlResult<ExprPtr> Assign(ExprPtr whole, std::string_view name, const Binder::AssignedPart& part,
                            bool loose, bool* within_domain);

 private:
  struct Path;

  SqlResult<ExprPtr> BindSubscripts(ExprPtr value, Nodes subscripts);
  /// Adds the subscripts as texts, and returns whether the first is an integer.
  SqlResult<bool> BindJsonbPath(Nodes subscripts, std::vector<ExprPtr>* out);
  /// One value for each subscript, or two if any of them is a slice.
  SqlStatus BindBounds(Nodes subscripts, std::vector<ExprPtr>* out);
  SqlResult<ExprPtr> BindIndex(const Node* index);
  SqlStatus AddField(const Node& step, int location, Path* path);
  SqlStatus AddSubscripts(Nodes subscripts, int location, Path* path);

  Binder& binder_;
};

}  // namespace coterie::sql
