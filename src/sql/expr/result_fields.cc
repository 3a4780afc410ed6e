#include "sql/expr/result_fields.h"
#include <fmt/format.h>
#include <algorithm>
#include <utility>
#include "sql/catalog/session_function.h"
#include "sql/catalog/set_functions.h"
#include "sql/expr/routine_call.h"
#include "sql/types/type.h"

namespace coterie::sql {

std::size_t SpreadFieldsOf(const Expr& call) {
  if (call.routine != nullptr) return ReturnsSet(call) ? call.routine->columns.size() : 0;
  if (call.kind == Expr::Kind::kSession && call.session->open != nullptr && call.names != nullptr)
    return call.names->size();
  if (call.kind != Expr::Kind::kCall || call.type != type_oid::kRecord) return 0;
  return RecordFieldsOf(call.type, RecordModifierOf(call.call)).size();
}

SqlStatus CheckReturnedFields(const Array& record, std::span<const Oid> types) {
  if (std::ranges::equal(record.fields, types)) return {};
  SqlError error{.state = "42804",
                 .message = "function return row and query-specified return row do not match"};
  if (record.fields.size() != types.size()) {
    error.detail =
        fmt::format("Returned row contains {} attribute{}, but query expects {}.",
                    record.fields.size(), record.fields.size() == 1 ? "" : "s", types.size());
  } else {
    const auto [returned, expected] = std::ranges::mismatch(record.fields, types);
    error.detail = fmt::format("Returned type {} at ordinal position {}, but query expects {}.",
                               FormatType(*returned, -1), expected - types.begin() + 1,
                               FormatType(*expected, -1));
  }
  return std::unexpected(std::move(error));
}

}  // namespace coterie::sql
