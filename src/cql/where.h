#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cql/binder.h"
#include "cql/text_match.h"

namespace coterie::cql {

/// One relation of WHERE or IF, with its types checked.
struct Restriction {
  std::vector<const Column*> columns;  ///< several only with `is_tuple`
  bool is_tuple = false;
  std::optional<Expression> key{};     ///< of an element
  std::optional<std::size_t> field{};  ///< of a user-defined type
  Type type{};                         ///< of the left-hand side
  ast::Operator op = ast::Operator::kEqual;
  /// Of IN: the listed values, or one marker for the whole list.
  std::vector<Expression> values{};
  bool is_list_marker = false;
  const Index* text_index = nullptr;  ///< whose options say which texts match

  const Column& column() const { return *columns.front(); }
  /// Whether it names its values: = and IN.
  bool is_exact() const {
    return !key && (op == ast::Operator::kEqual || op == ast::Operator::kIn);
  }
  /// Whether it is <, <=, > or >=.
  bool is_bound() const;
  CqlResult<Values> Evaluate(const Context& context) const;
};
CqlResult<Restriction> BindRelation(Binder& binder, const ast::Relation& relation);

/// A restriction with the values of one request.
struct Filter {
  const Restriction* restriction = nullptr;
  Value key;
  Values values;
  std::optional<TextMatch> text{};
  /// `row` null: no row exists, so every column is null.
  bool Matches(const RowView* row) const;
};
/// In a condition null is a value. In a filter it is an error.
CqlResult<Filter> MakeFilter(const Restriction& restriction, const Context& context,
                             bool is_condition);
CqlResult<std::vector<Filter>> MakeFilters(const std::vector<Restriction>& restrictions,
                                           const Context& context);

/// The partitions [from, to); `to` "": to the end.
struct PartitionRange {
  std::string from;
  std::string to;
};

/// A WHERE clause, divided by how each restriction is served.
struct Where {
  /// One for each column of the partition key, or none.
  std::vector<Restriction> partition;
  std::vector<Restriction> token;
  /// Exact restrictions of the first clustering columns, and bounds on those that follow them.
  std::vector<Restriction> prefix;
  std::vector<Restriction> bounds;
  std::vector<Restriction> filters;  ///< all others

  bool restricts_clustering() const;
  /// Whether a partition without rows can match.
  bool takes_whole_partitions() const;
  /// How many clustering columns `prefix` covers.
  std::size_t prefix_columns() const;
  /// Whether `=` restricts the column to one value.
  bool Fixes(const Column& column) const;

  /// In the order of their keys' values, without duplicates.
  CqlResult<std::vector<std::string>> Partitions(const Context& context) const;
  /// nullopt: the token restrictions leave nothing.
  CqlResult<std::optional<PartitionRange>> Range(const Context& context) const;
  /// The clustering keys, or their prefixes, that `prefix` names; ascending. `exact` gets the
  /// values of each, in the format of NormalizedClustering.
  CqlResult<std::vector<std::string>> Prefixes(
      const Context& context, std::map<std::string, std::string>* exact = nullptr) const;
  /// Ascending and disjoint.
  CqlResult<std::vector<tables::Slice>> Slices(const Context& context) const;
};
CqlResult<Where> BindWhere(Binder& binder, const std::vector<ast::Relation>& relations);

}  // namespace coterie::cql
