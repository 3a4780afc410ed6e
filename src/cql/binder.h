#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cql/expression.h"
#include "cql/parse/ast.h"

namespace coterie::cql {

/// A column of a result, or a marker.
struct ColumnSpec {
  std::string keyspace;
  std::string table;
  std::string name;
  Type type;
  friend bool operator==(const ColumnSpec&, const ColumnSpec&) = default;
};
using ColumnSpecs = std::vector<ColumnSpec>;

/// Checks the terms of a statement about one table, and gives its markers their types.
class Binder {
 public:
  /// All outlive it. `variables` has an entry for each marker of the statement.
  Binder(const Keyspace& keyspace, const Table& table, ColumnSpecs& variables)
      : keyspace_(keyspace), table_(table), variables_(variables) {}

  const Table& table() const { return table_; }

  /// A value of `type`. `receiver` names it in errors, and names a marker that has no name.
  CqlResult<Expression> Bind(const ast::Term& term, const Type& type, const std::string& receiver);
  /// A selector, which may use columns. Its aggregates are added to `aggregates`.
  CqlResult<Expression> BindSelector(const ast::Term& term, std::vector<Aggregate>& aggregates);

 private:
  /// `expected` null: the term's own type.
  CqlResult<Expression> BindAny(const ast::Term& term, const Type* expected,
                                const std::string& receiver);
  CqlResult<Expression> BindComposite(const ast::Term& term, const Type* expected,
                                      const std::string& receiver);
  CqlResult<Expression> BindParts(const ast::Term& term, const Type& type,
                                  const std::string& receiver);
  CqlResult<Expression> BindAccess(const ast::Term& term);

  // functions.cc
  CqlResult<Expression> BindCall(const ast::Term& call, const Type* expected);
  CqlResult<Expression> BindOperator(const ast::Term& call, const Type* expected);
  CqlResult<Expression> BindCast(const ast::Term& cast);
  CqlResult<Expression> BindAggregate(const ast::Term& call, Aggregate::Kind kind);
  CqlResult<Expression> BindFloor(const ast::Term& call);
  CqlResult<Expression> BindTimeFunction(const ast::Term& call, const std::string& name);
  CqlResult<Expression> BindArguments(const ast::Term& call, const std::vector<Type>& types,
                                      Type result, Expression::Function function);

  // collection_functions.cc
  CqlResult<Expression> BindSlice(const ast::Term& slice, Expression whole);
  CqlResult<Expression> BindCollectionAggregate(const ast::Term& call, Aggregate::Kind kind);
  CqlResult<Expression> BindMapParts(const ast::Term& call, bool keys);
  // cell_properties.cc, math_functions.cc, similarity.cc
  CqlResult<Expression> BindCellProperty(const ast::Term& call, const std::string& name);
  CqlResult<Expression> BindMath(const ast::Term& call, const std::string& name,
                                 const Type* expected);
  CqlResult<Expression> BindSimilarity(const ast::Term& call, const std::string& name);

  const Keyspace& keyspace_;
  const Table& table_;
  ColumnSpecs& variables_;
  bool selects_ = false;
  std::vector<Aggregate>* aggregates_ = nullptr;  // null: none are allowed here
};

/// The name that a result gives to a selector without an alias.
std::string SelectorName(const ast::Term& term);

}  // namespace coterie::cql
