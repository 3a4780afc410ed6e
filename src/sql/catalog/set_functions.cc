#include "sql/catalog/set_functions.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/status.h"
#include "sql/catalog/acl.h"
#include "sql/catalog/inheritance.h"
#include "sql/catalog/names.h"
#include "sql/types/arrays.h"
#include "sql/types/extensions/extension.h"
#include "sql/types/function_parameters.h"
#include "sql/types/keywords.h"
#include "sql/types/names.h"

namespace coterie::sql {

namespace {

/// Numbers of pg_proc. No type has one of them, so a record's modifier can be either.
constexpr Oid kGetKeywords = 1686, kOptionsToTable = 2289, kPartitionAncestors = 3425,
              kPartitionTree = 3423, kAclExplode = 1689, kAvailableExtensions = 3082,
              kExpandArray = 13'900;

/// The records that a function returns, as one array.
Datum RecordSet(Oid modifier, std::vector<Row> rows) {
  std::vector<Oid> types;
  auto names = std::make_shared<std::vector<std::string>>();
  for (const RecordField& field :
       RecordFieldsOf(type_oid::kRecord, static_cast<std::int32_t>(modifier))) {
    types.push_back(field.type);
    names->emplace_back(field.name);
  }
  std::vector<Datum> records;
  records.reserve(rows.size());
  for (Row& row : rows)
    records.emplace_back(Array{.elements = std::move(row), .fields = types, .names = names});
  return ArrayOf(type_oid::kRecord, std::move(records));
}

std::string_view KeywordCategoryText(char category) {
  if (category == 'U') return "unreserved";
  if (category == 'C') return "unreserved (cannot be function or type name)";
  return category == 'T' ? "reserved (can be function or type name)" : "reserved";
}

COT_SQL(GetKeywords, "pg_get_keywords") {
  std::vector<Row> rows;
  for (const SqlKeyword& keyword : AllKeywords()) {
    rows.push_back({Datum::Text(keyword.word), Integer(keyword.category), Datum(keyword.bare_label),
                    Datum::Text(KeywordCategoryText(keyword.category)),
                    Datum::Text(keyword.bare_label ? "can be bare label" : "requires AS")});
  }
  return RecordSet(kGetKeywords, std::move(rows));
}

COT_SQL(ListAvailableExtensions, "pg_available_extensions") {
  std::vector<Row> rows;
  for (const ExtensionDefinition& one : AvailableExtensions())
    rows.push_back({Datum::Text(one.name), Datum::Text(one.version), Datum::Text(one.comment)});
  return RecordSet(kAvailableExtensions, std::move(rows));
}

COT_SQL(OptionsToTable, "pg_options_to_table") {
  std::vector<Row> rows;
  for (const Datum& option : a[0].array().elements) {
    if (option.is_null()) return Refuse("22004", "null array element not allowed in this context");
    const std::string_view text = option.text();
    const std::size_t equals = text.find('=');
    rows.push_back({Datum::Text(text.substr(0, equals)),
                    equals == text.npos ? Datum() : Datum::Text(text.substr(equals + 1))});
  }
  return RecordSet(kOptionsToTable, std::move(rows));
}

COT_SQL(ExpandArray, "_pg_expandarray") {
  const Array& array = a[0].array();
  if (array.dimensions.size() > 1)
    return Refuse("0A000", "_pg_expandarray of a multidimensional array is not supported");
  std::vector<Row> rows;
  rows.reserve(array.elements.size());
  for (const Datum& element : array.elements)
    rows.push_back({element, Integer(std::ssize(rows) + 1)});
  return RecordSet(ElementOf(types[0]), std::move(rows));
}

const Catalog& CatalogOfCall(const CallContext& context) {
  return static_cast<const CatalogNames*>(context.style.names)->objects();
}

COT_SQL(ListPartitionAncestors, "pg_partition_ancestors") {
  Row path;
  for (const Oid relation :
       PartitionPathOf(CatalogOfCall(context), static_cast<Oid>(a[0].integer())))
    path.push_back(Integer(relation));
  return ArrayOf(type_oid::kRegclass, std::move(path));
}

COT_SQL(ListPartitionTree, "pg_partition_tree") {
  return RecordSet(kPartitionTree,
                   PartitionTreeRows(CatalogOfCall(context), static_cast<Oid>(a[0].integer())));
}

COT_SQL(ListAclEntries, "aclexplode") {
  COT_ASSIGN(std::vector<Row> rows, ExplodeAcl(a[0].array(), *context.style.names));
  return RecordSet(kAclExplode, std::move(rows));
}

/// The OUT parameters of a function of the tables.
std::vector<RecordField> OutputFieldsOf(Oid function) {
  std::vector<RecordField> out;
  for (const BuiltInParameter& one : BuiltInParametersOf(function)) {
    if (!one.is_input()) out.push_back({.name = one.name, .type = one.type});
  }
  return out;
}

template <Oid... kTypes>
constexpr std::array<Oid, sizeof...(kTypes)> kSignature = {kTypes...};

constexpr Function SetFunction(Oid oid, std::string_view name, std::span<const Oid> arguments,
                               Oid result, decltype(Function::call) call) {
  return {.oid = oid,
          .name = name,
          .arguments = arguments,
          .result = result,
          .defaults = 0,
          .variadic = false,
          .strict = true,
          .set = true,
          .volatility = 's',
          .call = call};
}

constexpr Function kSetFunctions[] = {
    SetFunction(kGetKeywords, "pg_get_keywords", {}, type_oid::kRecord, GetKeywords),
    SetFunction(kAvailableExtensions, "pg_available_extensions", {}, type_oid::kRecord,
                ListAvailableExtensions),
    SetFunction(kOptionsToTable, "pg_options_to_table", kSignature<type_oid::kTextArray>,
                type_oid::kRecord, OptionsToTable),
    SetFunction(kExpandArray, "_pg_expandarray", kSignature<type_oid::kAnyarray>, type_oid::kRecord,
                ExpandArray),
    SetFunction(kPartitionAncestors, "pg_partition_ancestors", kSignature<type_oid::kRegclass>,
                type_oid::kRegclass, ListPartitionAncestors),
    SetFunction(kAclExplode, "aclexplode", kSignature<type_oid::kTextArray>, type_oid::kRecord,
                ListAclEntries),
    SetFunction(kPartitionTree, "pg_partition_tree", kSignature<type_oid::kRegclass>,
                type_oid::kRecord, ListPartitionTree),
};

}  // namespace

std::optional<FunctionCall> ResolveCatalogSetFunction(std::string_view name,
                                                      std::span<const Oid> arguments) {
  const auto* const function = std::ranges::find(kSetFunctions, name, &Function::name);
  if (function == std::end(kSetFunctions) || function->arguments.size() != arguments.size())
    return std::nullopt;
  FunctionCall call{.function = function, .arguments = {}, .result = function->result};
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    const Oid wanted = function->arguments[i];
    const bool any_array = wanted == type_oid::kAnyarray;
    if (any_array ? CategoryOf(arguments[i]) != 'A'
                  : !CanCast(arguments[i], wanted, CastContext::kImplicit)) {
      return std::nullopt;
    }
    call.arguments.push_back(any_array ? arguments[i] : wanted);
  }
  return call;
}

// The modifier is the function's number; for _pg_expandarray it is the type of the elements.
std::int32_t RecordModifierOf(const FunctionCall& call) {
  if (call.function == nullptr || call.result != type_oid::kRecord) return -1;
  const Oid oid = call.function->oid;
  if (oid == kExpandArray) return static_cast<std::int32_t>(ElementOf(call.arguments[0]));
  constexpr Oid kOwn[] = {kGetKeywords, kOptionsToTable, kAvailableExtensions, kPartitionTree,
                          kAclExplode};
  const bool known = std::ranges::count(kOwn, oid) > 0 || !OutputFieldsOf(oid).empty();
  return known ? static_cast<std::int32_t>(oid) : -1;
}

std::vector<RecordField> RecordFieldsOf(Oid type, std::int32_t modifier) {
  using namespace type_oid;
  if (type != kRecord || modifier <= 0) return {};
  switch (static_cast<Oid>(modifier)) {
    case kGetKeywords:
      return {{"word", kText},
              {"catcode", kChar},
              {"barelabel", kBool},
              {"catdesc", kText},
              {"baredesc", kText}};
    case kAvailableExtensions:
      return {{"name", kName}, {"default_version", kText}, {"comment", kText}};
    case kAclExplode:
      return {
          {"grantor", kOid}, {"grantee", kOid}, {"privilege_type", kText}, {"is_grantable", kBool}};
    case kPartitionTree:
      return {
          {"relid", kRegclass}, {"parentrelid", kRegclass}, {"isleaf", kBool}, {"level", kInt4}};
    case kOptionsToTable:
      return {{"option_name", kText}, {"option_value", kText}};
    default:
      break;
  }
  std::vector<RecordField> outputs = OutputFieldsOf(static_cast<Oid>(modifier));
  if (outputs.empty()) outputs = {{"x", static_cast<Oid>(modifier)}, {"n", kInt4}};
  return outputs;
}

}  // namespace coterie::sql
