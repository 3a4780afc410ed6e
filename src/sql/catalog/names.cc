#include "sql/catalog/names.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <charconv>
#include <utility>

#include "base/status.h"
#include "sql/catalog/collations.h"
#include "sql/catalog/extension_members.h"
#include "sql/catalog/listed_functions.h"
#include "sql/catalog/resolver.h"
#include "sql/catalog/routines.h"
#include "sql/catalog/search_objects.h"
#include "sql/catalog/triggers.h"
#include "sql/catalog/type_nesting.h"
#include "sql/types/arrays.h"
#include "sql/types/enums.h"
#include "sql/types/names.h"
#include "sql/types/reals.h"
#include "sql/types/texts.h"

namespace coterie::sql {

namespace {

constexpr Oid kRegnamespace = 4089, kRegrole = 4096;

std::string Joined(const std::vector<std::string>& name) {
  std::string out;
  for (const std::string& word : name) out += (out.empty() ? "" : ".") + word;
  return out;
}

/// As DefiningType, also for the types of extensions.
Oid NamedTypeOf(Oid type) { return EntryOfMember(DefiningType(type)); }

}  // namespace

SqlResult<std::vector<std::string>> SplitName(std::string_view text) {
  std::vector<std::string> out(1);
  bool quoted = false;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (c == '"') {
      if (quoted && text.substr(i + 1, 1) == "\"") {
        out.back() += text[++i];
      } else {
        quoted = !quoted;
      }
    } else if (quoted) {
      out.back() += c;
    } else if (c == '.') {
      out.emplace_back();
    } else if (std::isspace(static_cast<unsigned char>(c)) == 0) {
      out.back() += static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
    }
  }
  if (quoted || std::ranges::any_of(out, &std::string::empty)) {
    return Refuse("42602", "invalid name syntax");
  }
  for (std::string& word : out) word.resize(Clipped(word, kNameMax).size());
  return out;
}

std::string Quoted(std::string_view name) { return QuoteIdentifier(name); }

CatalogNames::Name CatalogNames::Of(Oid relation) const {
  if (const TablePtr table = catalog_->Find(relation)) {
    return {.schema = table->stored.schema(), .name = table->name()};
  }
  const Catalog::Index found = catalog_->FindIndex(relation);
  if (found.index == nullptr) return {};
  return {.schema = found.table->stored.schema(), .name = found.index->name()};
}

bool CatalogNames::IsVisible(Oid relation) const {
  const Name name = Of(relation);
  return name.schema != 0 && FindRelation({name.name}) == relation;
}

CatalogNames::Name CatalogNames::OfType(Oid type) const {
  if (const EnumPtr own = catalog_->FindEnum(type)) return {own->schema(), own->name()};
  if (const DomainPtr own = catalog_->FindDomain(type)) return {own->schema(), own->name()};
  if (const ObjectPtr own = catalog_->FindObject(type); own && KindOf(*own) == ObjectKind::kType)
    return {own->schema(), own->name()};
  const TablePtr table = IsRowType(type) ? catalog_->FindRowType(type) : nullptr;
  return table == nullptr ? Name{} : Name{table->stored.schema(), table->name()};
}

bool CatalogNames::HidesBuiltInType(Oid type) const {
  const Type* known = IsExtensionMember(type) ? nullptr : sql::FindType(type);
  if (known != nullptr && known->name.starts_with('_')) known = sql::FindType(known->element);
  return known != nullptr && LookUpBuiltInType(*this, {std::string(known->name)}) == nullptr;
}

bool CatalogNames::IsTypeVisible(Oid type) const {
  const Name name = OfType(NamedTypeOf(type));
  if (name.schema == 0) return !HidesBuiltInType(type);
  return LookUpBuiltInType(*this, {name.name}) == nullptr &&
         LookUpType({name.name}) == NamedTypeOf(type);
}

TypeRef CatalogNames::BaseOfDomain(Oid domain) const {
  TypeRef out{.type = domain};
  while (IsDomain(out.type)) {
    const DomainPtr found = catalog_->FindDomain(out.type);
    // A temporary table of another session outlives the types of its columns.
    if (found == nullptr) return {.type = RepresentationOfDomain(out.type)};
    out = {.type = found->base(), .modifier = found->modifier()};
  }
  return out;
}

RowShapePtr CatalogNames::ShapeOf(Oid type) const {
  type = BaseType(type, this);
  const TablePtr table = IsRowType(type) ? catalog_->FindRowType(type) : nullptr;
  return table == nullptr ? nullptr : table->shape;
}

Oid CatalogNames::SubtypeOfRange(Oid type) const {
  const ObjectPtr range = catalog_->FindObject(type);
  return range == nullptr ? 0 : range->range().subtype();
}

bool CatalogNames::IsOrdered(Oid type) const {
  if (!IsOfCatalog(type) || IsEnum(type)) return sql::IsOrdered(type);
  return std::ranges::all_of(TypesWithin(*catalog_, type), sql::IsOrdered);
}

std::string CatalogNames::TypeName(Oid type, std::int32_t modifier) const {
  // Without quotes it would mean bit(1).
  if (modifier < 0 && type == type_oid::kBit) return "\"bit\"";
  if (modifier < 0 && type == ArrayTypeOf(type_oid::kBit)) return "\"bit\"[]";
  if (!IsOfCatalog(type) && !IsExtensionMember(type))
    return FormatBuiltInType(type, modifier, this);
  std::string name = NameOf(type_oid::kRegtype, type);
  if (name.empty()) return "???";
  if (modifier >= 0 && IsExtensionMember(type))
    name.insert(name.size() - (name.ends_with("[]") ? 2 : 0), fmt::format("({})", modifier));
  return name;
}

std::string CatalogNames::WithNames(std::string text) const {
  for (std::size_t at = text.find(kTypeByNumber); at != text.npos;
       at = text.find(kTypeByNumber, at + 1)) {
    const char* const digits = text.data() + at + kTypeByNumber.size();
    Oid type = 0;
    const char* const end = std::from_chars(digits, text.data() + text.size(), type).ptr;
    const std::string name = NameOf(type_oid::kRegtype, type);
    if (!name.empty()) text.replace(at, static_cast<std::size_t>(end - text.data()) - at, name);
  }
  return text;
}

namespace {

/// As regproc shows it; regprocedure adds the types of its arguments.
std::string FunctionName(Oid reg_type, const catalog::Function& function, const Catalog& catalog,
                         const CatalogNames& names) {
  std::string out = Quoted(function.name());
  const bool is_overloaded =
      reg_type == type_oid::kRegproc &&
      (!FunctionsNamed(function.name()).empty() ||
       ResolveFunctions(names, RoutineKind::kFunction, {function.name()})->size() > 1);
  if (is_overloaded || !IsFunctionVisible(names, function))
    out = Quoted(catalog.SchemaName(function.schema())) + "." + out;
  if (reg_type == type_oid::kRegproc) return out;
  std::vector<std::string> types;
  for (const catalog::Argument& argument : function.arguments())
    types.push_back(names.TypeName(argument.type()));
  return fmt::format("{}({})", out, fmt::join(types, ","));
}

SqlResult<Oid> FindUserFunction(const DottedName& name, const CatalogNames& names) {
  COT_ASSIGN(const std::vector<FunctionPtr> all,
             ResolveFunctions(names, RoutineKind::kFunction, name));
  if (all.size() > 1)
    return Refuse("42725", fmt::format("more than one function named \"{}\"", Joined(name)));
  Oid found = all.empty() ? 0 : all[0]->oid();
  if (found == 0 && MayNameBuiltIn(name)) {
    COT_ASSIGN(found, FindListedFunction(name.back()));
  }
  if (found != 0) return found;
  return Refuse("42883", fmt::format("function \"{}\" does not exist", Joined(name)));
}

/// The types in "integer, numeric(10,2)".
SqlResult<std::vector<Oid>> ReadTypeList(std::string_view text, const CatalogNames& names) {
  std::vector<Oid> types;
  bool quoted = false;
  int depth = 0;
  for (std::size_t begin = 0, i = 0; i <= text.size() && !Trimmed(text).empty(); ++i) {
    const char c = i < text.size() ? text[i] : ',';
    if (c == '"') quoted = !quoted;
    if (!quoted && (c == '(' || c == ')')) depth += c == '(' ? 1 : -1;
    if (i < text.size() && (quoted || depth > 0 || c != ',')) continue;
    COT_ASSIGN(const Datum type,
               RegFromText(type_oid::kRegtype, text.substr(begin, i - begin), {.names = &names}));
    types.push_back(static_cast<Oid>(type.integer()));
    begin = i + 1;
  }
  return types;
}

SqlResult<Oid> FindValue(const catalog::Enum& type, std::string_view label) {
  const auto found = std::ranges::find(type.values(), label, &catalog::EnumValue::label);
  if (found != type.values().end()) return static_cast<Oid>(found - type.values().begin()) + 1;
  return Refuse("22P02",
                fmt::format("invalid input value for enum {}: \"{}\"", Quoted(type.name()), label));
}

}  // namespace

std::string CatalogNames::NameOf(Oid reg_type, Oid object) const {
  if (IsEnum(reg_type)) {
    const EnumPtr type = catalog_->FindEnum(reg_type);
    if (type == nullptr || object < 1 || std::cmp_greater(object, type->values_size())) return {};
    const catalog::EnumValue& value = type->values(static_cast<int>(object) - 1);
    return HeldEnum(value.place(), value.label());
  }
  if (IsSearchRegType(reg_type)) return ShownSearchObjectName(*this, reg_type, object);
  if (reg_type == type_oid::kRegcollation) return object == 0 ? "" : CollationName(*this, object);
  if (reg_type == kRegnamespace) return Quoted(catalog_->SchemaName(object));
  if (reg_type == kRegrole && roles != nullptr) return roles->NameOfRole(object);
  if (reg_type == kRegrole) return object == kPostgresRole ? "postgres" : "";
  if (reg_type == type_oid::kRegtype) {
    const Name name = OfType(NamedTypeOf(object));
    if (name.schema == 0) return {};
    const std::string schema =
        IsTypeVisible(object) ? "" : Quoted(catalog_->SchemaName(name.schema)) + ".";
    return schema + Quoted(name.name) + (NamedTypeOf(object) != object ? "[]" : "");
  }
  if (reg_type == type_oid::kRegproc || reg_type == type_oid::kRegprocedure) {
    for (const auto& [oid, name] : kBuiltInTriggers) {
      if (oid == object) return std::string(name) + (reg_type == type_oid::kRegproc ? "" : "()");
    }
    const FunctionPtr function = catalog_->FindFunction(object);
    if (function == nullptr) return NameOfListedFunction(object, reg_type != type_oid::kRegproc);
    if (!IsRoutine(*function)) return {};
    return FunctionName(reg_type, *function, *catalog_, *this);
  }
  if (reg_type != type_oid::kRegclass) return {};
  const Name name = Of(object);
  if (name.schema == 0) return {};
  if (IsVisible(object)) return Quoted(name.name);
  return Quoted(catalog_->SchemaName(name.schema)) + "." + Quoted(name.name);
}

SqlResult<Oid> CatalogNames::LookUpProcedure(std::string_view text) const {
  const std::size_t open = text.find('(');
  if (open == std::string_view::npos) return Refuse("22P02", "expected a left parenthesis");
  if (!text.ends_with(')')) return Refuse("22P02", "expected a right parenthesis");
  COT_ASSIGN(const std::vector<std::string> name, SplitName(text.substr(0, open)));
  COT_ASSIGN(const std::vector<Oid> types,
             ReadTypeList(text.substr(open + 1, text.size() - open - 2), *this));
  COT_TRY(CheckQualifier(*this, name));
  if (const Oid found = LookUpSignature(*this, RoutineKind::kFunction, name, types)) return found;
  return Refuse("42883", fmt::format("function \"{}\" does not exist", text));
}

SqlResult<Oid> CatalogNames::LookUp(Oid reg_type, std::string_view text) const {
  if (IsEnum(reg_type)) {
    const EnumPtr type = catalog_->FindEnum(reg_type);
    if (type != nullptr) return FindValue(*type, text);
    return Refuse("42704", fmt::format("type with OID {} does not exist", reg_type));
  }
  Oid number = 0;
  const auto read = std::from_chars(text.data(), text.data() + text.size(), number);
  if (read.ec == std::errc() && read.ptr == text.data() + text.size()) return number;
  if (reg_type == type_oid::kRegprocedure) return LookUpProcedure(text);
  COT_ASSIGN(const std::vector<std::string> name, SplitName(text));
  if (IsSearchRegType(reg_type)) return FindSearchObject(*this, SearchKindOf(reg_type), name);
  if (reg_type == type_oid::kRegcollation) return LookUpCollation(*this, name);
  if ((reg_type == kRegnamespace || reg_type == kRegrole) && name.size() > 1)
    return Refuse("42602", "invalid name syntax");
  COT_TRY(CheckQualifier(*this, name));
  if (reg_type == kRegnamespace) {
    if (const Oid schema = catalog_->SchemaOf(name.back())) return schema;
    return Refuse("3F000", fmt::format("schema \"{}\" does not exist", name.back()));
  }
  if (reg_type == kRegrole) {
    if (roles != nullptr) return roles->OidOfRole(name.back());
    if (name.back() == "postgres") return kPostgresRole;
    return Refuse("42704", fmt::format("role \"{}\" does not exist", name.back()));
  }
  if (reg_type == type_oid::kRegtype) {
    DottedName element = name;
    while (element.back().ends_with("[]")) element.back().resize(element.back().size() - 2);
    const Type* const type = LookUpBuiltInType(*this, element);
    if (type != nullptr && element == name) return type->oid;
    if (type != nullptr && type->array != 0) return type->array;
    if (const Oid own = LookUpType(name)) return own;
    return Refuse("42704", fmt::format("type \"{}\" does not exist", text));
  }
  if (reg_type == type_oid::kRegproc) return FindUserFunction(name, *this);
  if (reg_type != type_oid::kRegclass) {
    return Refuse("42883", fmt::format("\"{}\" does not exist", text));
  }
  if (const Oid found = FindRelation(name)) return found;
  return Refuse("42P01", fmt::format("relation \"{}\" does not exist", Joined(name)));
}

}  // namespace coterie::sql
