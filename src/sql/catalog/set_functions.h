#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "sql/types/function.h"

// The set-returning functions that catalog queries use, and the fields of the records that
// built-in functions return. As in PostgreSQL, a record's type modifier identifies its fields, so
// they stay known when the record passes through a subquery.

namespace coterie::sql {

/// Nullopt: none has that name and takes such arguments.
std::optional<FunctionCall> ResolveCatalogSetFunction(std::string_view name,
                                                      std::span<const Oid> arguments);

struct RecordField {
  std::string_view name;
  Oid type;
};
/// The type modifier of the call's result; -1: it is no record of known fields.
std::int32_t RecordModifierOf(const FunctionCall& call);
/// Empty: it is no record of known fields.
std::vector<RecordField> RecordFieldsOf(Oid type, std::int32_t modifier);

}  // namespace coterie::sql
