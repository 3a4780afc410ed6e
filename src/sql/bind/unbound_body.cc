#include "sql/bind/unbound_body.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "sql/types/type.h"

namespace coterie::sql {

namespace {

/// A missing relation, function, type or schema.
constexpr std::string_view kMissingStates[] = {"42P01", "42883", "42704", "3F000"};

/// (position in kMissingStates, message)
SqlResult<Datum> RaiseMissing(std::span<const Datum> arguments, Execution&) {
  return Refuse(kMissingStates[arguments[0].integer()], arguments[1].text());
}

}  // namespace

SqlResult<Query> DeferBodyError(const catalog::Function& function, SqlError error,
                                const SessionState& session, ColumnIds* ids) {
  static const SessionFunction raise_missing = {.name = "raise",
                                                .arguments = {type_oid::kInt4, type_oid::kText},
                                                .result = type_oid::kVoid,
                                                .call = RaiseMissing};
  const auto* const state = std::ranges::find(kMissingStates, error.state);
  if (state == std::end(kMissingStates) || session.settings.IsOn("check_function_bodies"))
    return std::unexpected(std::move(error));
  std::vector<Oid> types;
  for (const catalog::Argument& column : function.columns()) types.push_back(column.type());
  if (types.empty()) types.push_back(function.result());
  logical::Node values{.kind = logical::Kind::kValues};
  std::vector<ExprPtr>& row = values.rows.emplace_back();
  Query out;
  for (const Oid type : types) {
    const std::int64_t position = state - std::begin(kMissingStates);
    row.push_back(Expr::Make(Expr::Kind::kSession, type,
                             {Expr::Constant(type_oid::kInt4, Datum(position)),
                              Expr::Constant(type_oid::kText, Datum(error.message))}));
    row.back()->session = &raise_missing;
    values.columns.push_back(ids->Take());
    out.outputs.push_back(Expr::Slot(values.columns.back(), type));
    out.columns.push_back({.name = function.name(), .type = type});
  }
  out.root = Make(std::move(values));
  return out;
}

}  // namespace coterie::sql
