#include "sql/rewrite/verify.h"
#include <fmt/format.h>
#include <algorithm>
#include "sql/logical/expressions.h"

namespace coterie::sql {

namespace {

ColumnSet UnproducedColumns(const logical::Query& query) {
  ColumnSet columns = ColumnsOf(query.outputs);
  columns.Remove(query.root->outputs);
  columns.Add(query.root->outer);
  return columns;
}

}  // namespace

SqlStatus VerifyRewrite(std::string_view rule, const logical::Query& before,
                        const logical::Query& after) {
  if (!std::ranges::equal(before.outputs, after.outputs, {}, &Expr::type, &Expr::type))
    return std::unexpected(InternalError(fmt::format("{} changed the output types", rule)));
  if (!UnproducedColumns(before).ContainsAll(UnproducedColumns(after)))
    return std::unexpected(InternalError(fmt::format("{} lost a column that is used", rule)));
  return {};
}

}  // namespace coterie::sql
