// The functions of information_schema that describe a type with its modifier. Its views use them,
// and so do programs that have copied those views.
#include <algorithm>
#include <string>
#include <vector>

#include "sql/run/execution.h"
#include "sql/state/actor.h"
#include "sql/state/session_state.h"
#include "sql/system/system_rows.h"
#include "sql/types/texts.h"

namespace coterie::sql {

namespace {

/// What the modifiers of text and numeric types are larger than their numbers.
constexpr std::int64_t kModifierOffset = 4;

bool IsTypeAmong(Oid type, std::initializer_list<Oid> types) {
  return std::ranges::count(types, type) > 0;
}

Datum MaximumLengthOf(Oid type, std::int64_t modifier) {
  if (modifier == -1) return {};
  if (IsTypeAmong(type, {type_oid::kBpchar, type_oid::kVarchar}))
    return Number(modifier - kModifierOffset);
  return IsTypeAmong(type, {type_oid::kBit, type_oid::kVarbit}) ? Number(modifier) : Datum();
}

Datum OctetLengthOf(Oid type, std::int64_t modifier) {
  constexpr std::int64_t kCharacterBytesMax = 4, kValueBytesMax = 1 << 30;
  if (!IsTypeAmong(type, {type_oid::kText, type_oid::kBpchar, type_oid::kVarchar})) return {};
  if (modifier == -1) return Number(kValueBytesMax);
  if (type == type_oid::kText) return {};
  return Number(std::min(kValueBytesMax, (modifier - kModifierOffset) * kCharacterBytesMax));
}

Datum NumericPrecisionOf(Oid type, std::int64_t modifier) {
  constexpr std::pair<Oid, int> kBits[] = {{type_oid::kInt2, 16},
                                           {type_oid::kInt4, 32},
                                           {type_oid::kInt8, 64},
                                           {type_oid::kFloat4, 24},
                                           {type_oid::kFloat8, 53}};
  for (const auto& [binary, bits] : kBits) {
    if (type == binary) return Number(bits);
  }
  if (type != type_oid::kNumeric || modifier == -1) return {};
  return Number(((modifier - kModifierOffset) >> 16) & 0xFFFF);
}

Datum NumericRadixOf(Oid type, std::int64_t modifier) {
  if (type == type_oid::kNumeric) return Number(10);
  return NumericPrecisionOf(type, modifier).is_null() ? Datum() : Number(2);
}

Datum NumericScaleOf(Oid type, std::int64_t modifier) {
  if (IsTypeAmong(type, {type_oid::kInt2, type_oid::kInt4, type_oid::kInt8})) return Number(0);
  if (type != type_oid::kNumeric || modifier == -1) return {};
  return Number((modifier - kModifierOffset) & 0xFFFF);
}

Datum DatetimePrecisionOf(Oid type, std::int64_t modifier) {
  constexpr std::int64_t kAllDigits = 0xFFFF;
  if (type == type_oid::kDate) return Number(0);
  if (!IsTypeAmong(type, {type_oid::kTime, type_oid::kTimetz, type_oid::kTimestamp,
                          type_oid::kTimestamptz, type_oid::kInterval})) {
    return {};
  }
  return Number(modifier < 0 || (modifier & kAllDigits) == kAllDigits ? 6 : modifier & kAllDigits);
}

/// "DAY TO SECOND(3)".
Datum IntervalFieldsOf(Oid type, std::int64_t modifier) {
  if (type != type_oid::kInterval) return {};
  const std::string name = FormatType(type, static_cast<std::int32_t>(modifier));
  const std::size_t space = name.find(' ');
  return space == std::string::npos ? Datum() : Text(ToUpper(name.substr(space + 1)));
}

template <Datum (*kDescribe)(Oid, std::int64_t)>
SessionFunction TypeDescription(std::string_view name, Oid result = type_oid::kInt4) {
  return {.name = name,
          .arguments = {type_oid::kOid, type_oid::kInt4},
          .result = result,
          .call = [](std::span<const Datum> arguments, Execution&) -> SqlResult<Datum> {
            return kDescribe(static_cast<Oid>(arguments[0].integer()), arguments[1].integer());
          }};
}

/// An integer column of a whole row of a system table. Error: 42883, the value is no such row.
SqlResult<Datum> FieldOfSystemRow(const Datum& row, std::string_view table,
                                  std::string_view column) {
  const Table& shape = *SystemTables().find(table)->second;
  if (!row.is_array() || row.array().fields != shape.types)
    return Refuse("42883", "the function takes a row of pg_attribute and a row of pg_type");
  return row.array().elements[static_cast<std::size_t>(shape.ColumnOf(column))];
}

/// (a row of pg_attribute, the row of its type): the type or the modifier below a domain.
template <bool kModifier>
SqlResult<Datum> TrueTypeOfColumn(std::span<const Datum> arguments, Execution&) {
  COT_ASSIGN(const Datum kind, FieldOfSystemRow(arguments[1], "pg_type", "typtype"));
  if (!kind.is_null() && kind.integer() == 'd')
    return FieldOfSystemRow(arguments[1], "pg_type", kModifier ? "typtypmod" : "typbasetype");
  return FieldOfSystemRow(arguments[0], "pg_attribute", kModifier ? "atttypmod" : "atttypid");
}

/// (index, a column of its table): the column's position in the index, from 1.
SqlResult<Datum> PositionInIndex(std::span<const Datum> arguments, Execution& x) {
  const Catalog::Index found =
      x.session.catalog->FindIndex(static_cast<Oid>(arguments[0].integer()));
  if (found.index == nullptr) return Datum();
  std::vector<std::int64_t> columns;
  for (const catalog::IndexPart& part : found.index->parts()) columns.push_back(part.column());
  columns.insert(columns.end(), found.index->include().begin(), found.index->include().end());
  const auto at = std::ranges::find(columns, arguments[1].integer());
  return at == columns.end() ? Datum() : Number(at - columns.begin() + 1);
}

/// (table, column): the sequence of an identity column. PostgreSQL lacks this function.
SqlResult<Datum> SequenceOfIdentity(std::span<const Datum> arguments, Execution& x) {
  const TablePtr table = x.session.catalog->Find(static_cast<Oid>(arguments[0].integer()));
  const auto number = static_cast<int>(arguments[1].integer());
  if (table == nullptr || number < 1 || number > table->stored.columns_size()) return Datum();
  const catalog::Column& column = table->stored.columns(number - 1);
  return column.identity().empty() ? Datum() : Number(column.sequence());
}

/// (owner): whether the views show the current user all of that role's objects, as they do a reader
/// of the whole keyspace. PostgreSQL lacks this function.
SqlResult<Datum> SeesAsOwner(std::span<const Datum> arguments, Execution& x) {
  const ActorPtr actor = CurrentActor(x.session);
  return Datum(actor->reads_database ||
               actor->Owns(RoleOfShownOid(x.session, static_cast<Oid>(arguments[0].integer()))));
}

}  // namespace

std::span<const SessionFunction> InformationSchemaFunctions() {
  using namespace type_oid;
  static const std::vector<SessionFunction> all = {
      TypeDescription<MaximumLengthOf>("_pg_char_max_length"),
      TypeDescription<OctetLengthOf>("_pg_char_octet_length"),
      TypeDescription<DatetimePrecisionOf>("_pg_datetime_precision"),
      TypeDescription<IntervalFieldsOf>("_pg_interval_type", kText),
      TypeDescription<NumericPrecisionOf>("_pg_numeric_precision"),
      TypeDescription<NumericRadixOf>("_pg_numeric_precision_radix"),
      TypeDescription<NumericScaleOf>("_pg_numeric_scale"),
      {.name = "_pg_identity_sequence",
       .arguments = {kOid, kInt2},
       .result = kOid,
       .call = SequenceOfIdentity},
      {.name = "_pg_index_position",
       .arguments = {kOid, kInt2},
       .result = kInt4,
       .call = PositionInIndex},
      {.name = "_pg_sees_as_owner",
       .since = 12,
       .arguments = {kOid},
       .result = kBool,
       .call = SeesAsOwner},
      {.name = "_pg_truetypid",
       .arguments = {0, 0},
       .result = kOid,
       .call = TrueTypeOfColumn<false>},
      {.name = "_pg_truetypmod",
       .arguments = {0, 0},
       .result = kInt4,
       .call = TrueTypeOfColumn<true>}};
  return all;
}

}  // namespace coterie::sql
