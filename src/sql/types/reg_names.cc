#include <algorithm>

#include "base/text.h"
#include "sql/types/enums.h"
#include "sql/types/extensions/extension.h"
#include "sql/types/missing_types.h"
#include "sql/types/names.h"
#include "sql/types/reals.h"
#include "sql/types/search/configuration.h"
#include "sql/types/texts.h"
#include "sql/types/type_io.h"

namespace coterie::sql {
namespace {

constexpr std::string_view kCatalog = "pg_catalog.";

constexpr std::pair<Oid, TypeIo> kTypeIo[] = {
#define COT_TYPE_IO(type, ...) {type, {__VA_ARGS__}},
#define COT_IO_FUNCTION(...)
#include "sql/types/type_io.inc"
#undef COT_TYPE_IO
#undef COT_IO_FUNCTION
};
constexpr IoFunction kIoFunctions[] = {
#define COT_TYPE_IO(...)
#define COT_IO_FUNCTION(...) {__VA_ARGS__},
#include "sql/types/type_io.inc"
#undef COT_TYPE_IO
#undef COT_IO_FUNCTION
};

bool IsSearchRegType(Oid type) {
  return type == type_oid::kRegconfig || type == type_oid::kRegdictionary;
}

/// A function of the tables by its name alone. Errors: 42725, more than one has it; 42883.
SqlResult<Datum> FunctionByName(std::string_view text) {
  std::string_view name = text;
  if (name.starts_with(kCatalog)) name.remove_prefix(kCatalog.size());
  const std::string lower = ToLower(name);
  const auto functions = FunctionsNamed(lower);
  const auto aggregates = AggregatesNamed(lower);
  if (functions.size() + aggregates.size() > 1) {
    return Refuse(state::kAmbiguous, fmt::format("more than one function named \"{}\"", text));
  }
  if (!functions.empty()) return Integer(functions[0].oid);
  if (!aggregates.empty()) return Integer(aggregates[0].oid);
  const auto* const io = std::ranges::find(kIoFunctions, lower, &IoFunction::name);
  if (io != std::end(kIoFunctions)) return Integer(io->oid);
  return Refuse(state::kNoFunction, fmt::format("function \"{}\" does not exist", text));
}

std::string NameOfFunction(Oid oid, bool with_arguments) {
  const Function* const function = FindFunction(oid);
  if (function == nullptr) {
    const auto* const io = std::ranges::find(kIoFunctions, oid, &IoFunction::oid);
    return io == std::end(kIoFunctions) || with_arguments ? "" : std::string(io->name);
  }
  if (!with_arguments) {
    const bool unique = FunctionsNamed(function->name).size() == 1;
    return std::string(unique ? "" : kCatalog) + std::string(function->name);
  }
  std::string out = std::string(function->name) + "(";
  for (std::size_t i = 0; i < function->arguments.size(); ++i) {
    if (i > 0) out += ',';
    out += FormatType(function->arguments[i], -1);
  }
  return out + ')';
}

}  // namespace

std::span<const IoFunction> AllIoFunctions() { return kIoFunctions; }

TypeIo TypeIoOf(Oid type) {
  if (IsEnum(type)) return {.input = 3506, .output = 3507, .receive = 3532, .send = 3533};
  if (IsDomain(type)) {
    const TypeIo base = TypeIoOf(RepresentationOfDomain(type));
    return {.input = 2597, .output = base.output, .receive = 2598, .send = base.send};
  }
  const Oid like = IsCatalogArray(type) ? type_oid::kTextArray : GenericTypeOf(type);
  const auto* const row = std::ranges::find(kTypeIo, like, &std::pair<Oid, TypeIo>::first);
  return row == std::end(kTypeIo) ? TypeIo() : row->second;
}

SqlResult<Datum> RegFromText(Oid reg_type, std::string_view text, const TextStyle& style) {
  const std::string_view name = Trimmed(text);
  if (name == "-") return Integer(0);
  if (const auto number = text::ParseInt<Oid>(name)) return Integer(*number);
  if (reg_type == type_oid::kRegtype) {
    const auto type = ReadTypeName(name);
    if (!type) return std::unexpected(type.error());
    // A user's type may hide a built-in one, unless that is written as a keyword.
    const std::string word = ToLower(name.substr(0, name.find('[')));
    if (*type && style.names != nullptr &&
        (word.starts_with('"') || QuoteIdentifier(word) == word)) {
      const SqlResult<Oid> own = style.names->Find(reg_type, name);
      if (own && IsOfCatalog(*own)) return Integer(*own);
    }
    if (*type) return Integer((*type)->type);
  }
  if (reg_type == type_oid::kRegproc) {
    auto function = FunctionByName(name);
    const bool missing = !function && function.error().state == state::kNoFunction;
    if (!missing || style.names == nullptr) return function;
  }
  if (style.names != nullptr) {
    const SqlResult<Oid> found = style.names->Find(reg_type, name);
    for (const MissingType& type : kMissingTypes) {
      if (!found && reg_type == type_oid::kRegtype && type.name == name) return Integer(type.oid);
    }
    return Then(found, [](Oid oid) { return Integer(oid); });
  }
  if (IsSearchRegType(reg_type))
    return Then(FindBuiltInSearchObject(reg_type, name), [](Oid oid) { return Integer(oid); });
  if (reg_type == type_oid::kRegclass) {
    return Refuse("42P01", fmt::format("relation \"{}\" does not exist", name));
  }
  return Refuse(state::kNoObject,
                fmt::format("{} \"{}\" does not exist",
                            reg_type == type_oid::kRegtype ? "type" : "object", name));
}

std::string FormatBuiltInType(Oid type, std::int32_t modifier, const ObjectNames* names) {
  std::string shown = FormatType(type, modifier);
  if (names == nullptr || !names->HidesBuiltInType(type)) return shown;
  const std::string_view word = std::string_view(shown).substr(0, shown.find('['));
  const Type* const named = FindType(word);
  // A keyword such as `integer` or `numeric` always means the built-in type.
  if (named == nullptr || named->name != word || QuoteIdentifier(word) != word) return shown;
  return std::string(kCatalog) + shown;
}

namespace {

std::string NameOfRegValue(Oid reg_type, std::int64_t object, const TextStyle& style) {
  if (object == 0) return "-";
  const auto oid = static_cast<Oid>(object);
  std::string name;
  // Only the catalog knows the schema of an extension's type or function.
  if (IsExtensionMember(oid) && style.names != nullptr) name = style.names->NameOf(reg_type, oid);
  if (!name.empty()) return name;
  if (reg_type == type_oid::kRegtype && FindType(oid) != nullptr)
    return FormatBuiltInType(oid, -1, style.names);
  for (const MissingType& type : kMissingTypes) {
    if (reg_type == type_oid::kRegtype && type.oid == oid) return std::string(type.name);
  }
  if (reg_type == type_oid::kRegproc) name = NameOfFunction(oid, false);
  if (reg_type == type_oid::kRegprocedure) name = NameOfFunction(oid, true);
  if (name.empty() && style.names != nullptr) name = style.names->NameOf(reg_type, oid);
  if (name.empty() && IsSearchRegType(reg_type)) name = BuiltInSearchObjectName(reg_type, oid);
  return name.empty() ? fmt::format("{}", oid) : name;
}

}  // namespace

std::string RegToText(Oid reg_type, std::int64_t object, const TextStyle& style) {
  std::string name = NameOfRegValue(reg_type, object, style);
  if (style.quote_all_identifiers) return QuoteAllIdentifiers(name);
  return name;
}

}  // namespace coterie::sql
