#include "sql/catalog/resolver.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include "base/status.h"
#include "sql/catalog/extension_members.h"
#include "sql/catalog/listed_functions.h"
#include "sql/catalog/object_names.h"
#include "sql/catalog/system_tables.h"
#include "sql/catalog/triggers.h"
#include "sql/types/arrays.h"
#include "sql/types/function.h"
#include "sql/types/names.h"

namespace coterie::sql {

namespace {

/// The names in a list with commas. Malformed ones are left out.
std::vector<std::string> SchemaNamesIn(std::string_view list) {
  std::vector<std::string> out;
  bool quoted = false;
  for (std::size_t begin = 0, at = 0; at <= list.size(); ++at) {
    if (at < list.size() && list[at] == '"') quoted = !quoted;
    if (at < list.size() && (quoted || list[at] != ',')) continue;
    if (const SqlResult<DottedName> words = SplitName(list.substr(begin, at - begin)))
      out.push_back(fmt::format("{}", fmt::join(*words, ".")));
    begin = at + 1;
  }
  return out;
}

/// An index comes with its table.
Catalog::Index RelationOnPath(const CatalogNames& names, const DottedName& name,
                              bool with_indexes) {
  const Catalog& catalog = names.objects();
  Catalog::Index newer_built_in;
  for (const Oid schema : SchemasToSearch(names, name, TemporarySchemaUse::kSearched)) {
    Catalog::Index found{.table = catalog.Find(schema, name.back())};
    if (found.table == nullptr && with_indexes) found = catalog.FindIndex(schema, name.back());
    if (found.table == nullptr) continue;
    if (newer_built_in.table != nullptr) {
      if (HidesNewerBuiltIns(found.table->stored.security())) return found;
    } else if (SinceOfRelation(*found.table) > kSinceBase) {
      newer_built_in = std::move(found);
    } else {
      return found;
    }
  }
  return newer_built_in;
}

/// A type that is not an array; 0: the schema has none of that name.
Oid UserTypeIn(const Catalog& catalog, Oid schema, std::string_view name) {
  if (const EnumPtr type = catalog.FindEnum(schema, name)) return type->oid();
  if (const DomainPtr type = catalog.FindDomain(schema, name)) return type->oid();
  if (const ObjectPtr type = catalog.FindObject(ObjectKind::kType, schema, name))
    return type->oid();
  const TablePtr table = catalog.Find(schema, name);
  return table == nullptr ? 0 : table->stored.row_type();
}

bool IsBuiltInTypeHidden(const CatalogNames& names, const Type& type, const DottedName& name) {
  if (type.since > kSinceBase) {
    const EnumPtr own = names.objects().FindEnum(DefiningType(names.PeekType(name)));
    if (own != nullptr && HidesNewerBuiltIns(own->security())) return true;
  }
  if (names.bound() != nullptr) return !names.has_old_bindings() && names.PeekType(name) != 0;
  return std::any_of(
      names.path().begin(), std::ranges::find(names.path(), kPgCatalog),
      [&](Oid schema) { return UserTypeIn(names.objects(), schema, name.back()) != 0; });
}

struct BuiltInMatch {
  Oid oid = 0;
  bool is_newer = false;  ///< format version 10 lacks it
};

BuiltInMatch BuiltInWithSignature(RoutineKind kind, std::string_view name,
                                  const std::vector<Oid>& types) {
  if (kind == RoutineKind::kOperator) {
    for (const Operator& one : OperatorsNamed(name)) {
      if (one.right == types.back() && one.left == (types.size() == 1 ? 0 : types.front()))
        return {.oid = one.oid};
    }
    return {};
  }
  for (const Function& one : FunctionsNamed(name)) {
    if (std::ranges::equal(one.arguments, types)) return {one.oid, one.since > kSinceBase};
  }
  for (const Aggregate& one : AggregatesNamed(name)) {
    if (std::ranges::equal(one.arguments, types)) return {one.oid, one.since > kSinceBase};
  }
  for (const auto& [oid, trigger] : kBuiltInTriggers) {
    if (trigger == name && types.empty()) return {.oid = oid};
  }
  return {.oid = FindListedFunction(name, types)};
}

RoutineKind LookupKindOf(const catalog::Function& function) {
  return IsRoutine(function) ? RoutineKind::kFunction : KindOf(function);
}

}  // namespace

DottedName DottedNameOf(Nodes words) {
  DottedName out;
  out.reserve(words.size());
  for (const Node* word : words) out.emplace_back(WordOf(word));
  return out;
}

DottedName DottedNameOf(const PgQuery__RangeVar& relation) {
  DottedName out;
  if (*relation.catalogname != '\0') out.emplace_back(relation.catalogname);
  if (*relation.schemaname != '\0') out.emplace_back(relation.schemaname);
  out.emplace_back(relation.relname);
  return out;
}

std::string_view WrittenSchema(const DottedName& name) {
  return name.size() > 1 ? name[name.size() - 2] : std::string_view();
}

bool MayNameBuiltIn(const DottedName& name) {
  return name.size() == 1 || WrittenSchema(name) == "pg_catalog";
}

SchemaPath ReadSearchPath(std::string_view setting, std::string_view user, const Catalog& catalog,
                          const NameRules& rules) {
  SchemaPath out;
  for (const std::string& name : SchemaNamesIn(setting)) {
    const Oid schema = catalog.SchemaOf(name == "$user" ? user : name);
    if (name == "pg_temp" && out.listed.empty()) {
      out.listed.push_back(kTemporary);
    } else if (schema != 0 && std::ranges::count(out.listed, schema) == 0 &&
               (!rules.may_use || rules.may_use(catalog.schemas().at(schema)))) {
      out.listed.push_back(schema);
    }
  }
  for (const Oid implicit : {kTemporary, kPgCatalog}) {
    if (catalog.schemas().contains(implicit) && std::ranges::count(out.listed, implicit) == 0)
      out.searched.push_back(implicit);
  }
  out.searched.insert(out.searched.end(), out.listed.begin(), out.listed.end());
  return out;
}

SqlStatus CheckQualifier(const CatalogNames& names, const DottedName& name) {
  if (name.size() < 2 || !names.rules.may_use) return {};
  if (name.size() > 3) {
    return Refuse("42601", fmt::format("improper qualified name (too many dotted names): {}",
                                       fmt::join(name, ".")));
  }
  if (name.size() == 3 && name[0] != names.rules.database) {
    return Refuse("0A000", fmt::format("cross-database references are not implemented: \"{}\"",
                                       fmt::join(name, ".")));
  }
  const std::string_view written = WrittenSchema(name);
  if (written == "pg_catalog" || written == "pg_temp") return {};
  const Oid schema = names.objects().SchemaOf(written);
  if (schema == 0) return Refuse("3F000", fmt::format("schema \"{}\" does not exist", written));
  if (names.rules.may_use(names.objects().schemas().at(schema))) return {};
  return Refuse("42501", fmt::format("permission denied for schema {}", written));
}

std::vector<Oid> SchemasToSearch(const CatalogNames& names, const DottedName& name,
                                 TemporarySchemaUse temporary) {
  if (name.size() > 1) {
    const Oid schema = names.objects().SchemaOf(WrittenSchema(name));
    return schema == 0 ? std::vector<Oid>() : std::vector{schema};
  }
  std::vector<Oid> out = names.path();
  if (temporary == TemporarySchemaUse::kSkipped) std::erase(out, kTemporary);
  return out;
}

int PathPositionOf(const CatalogNames& names, Oid schema) {
  // Bindings list only what was chosen over the built-in objects.
  if (names.bound() != nullptr) return schema == kPgCatalog ? 1 : 0;
  return static_cast<int>(std::ranges::find(names.path(), schema) - names.path().begin());
}

Oid CatalogNames::FindRelation(const std::vector<std::string>& name) const {
  const Catalog::Index found = RelationOnPath(*this, name, /*with_indexes=*/true);
  if (found.index != nullptr) return found.index->oid();
  return found.table == nullptr ? 0 : found.table->oid();
}

TablePtr LookUpTable(const CatalogNames& names, const DottedName& name) {
  if (names.bound() != nullptr) return names.BoundTable(WrittenSchema(name), name.back());
  return RelationOnPath(names, name, /*with_indexes=*/false).table;
}

SqlResult<TablePtr> ResolveTable(const CatalogNames& names, const DottedName& name) {
  SqlStatus allowed = CheckQualifier(names, name);
  if (!allowed && !allowed.error().Is("3F000")) return std::unexpected(std::move(allowed.error()));
  return LookUpTable(names, name);
}

Oid CatalogNames::LookUpType(const std::vector<std::string>& name) const {
  std::string_view word = name.back();
  const bool array = word.ends_with("[]");
  while (word.ends_with("[]")) word.remove_suffix(2);
  for (const Oid schema : SchemasToSearch(*this, name, TemporarySchemaUse::kSearched)) {
    if (const Oid type = UserTypeIn(*catalog_, schema, word))
      return array ? ArrayTypeOf(type) : type;
    // pg_type calls an array so.
    if (const Oid element =
            word.starts_with('_') ? UserTypeIn(*catalog_, schema, word.substr(1)) : 0)
      return ArrayTypeOf(element);
  }
  return 0;
}

const Type* LookUpBuiltInType(const CatalogNames& names, const DottedName& name) {
  const Type* const type = MayNameBuiltIn(name) ? FindType(name.back()) : nullptr;
  if (type == nullptr || name.size() > 1) return type;
  return IsBuiltInTypeHidden(names, *type, name) ? nullptr : type;
}

SqlResult<Oid> ResolveType(const CatalogNames& names, const DottedName& name) {
  COT_TRY(CheckQualifier(names, name));
  const Type* const built_in = LookUpBuiltInType(names, name);
  return built_in != nullptr ? built_in->oid : names.FindType(name);
}

Oid LookUpObjectOid(const CatalogNames& names, ObjectKind kind, const DottedName& name,
                    Oid built_in) {
  if (!MayNameBuiltIn(name)) built_in = 0;
  if (names.bound() != nullptr) {
    const ObjectPtr own = names.objects().FindObject(names.BoundTo(BindingKindOf(kind), name));
    return own != nullptr ? own->oid() : built_in;
  }
  for (const Oid schema : SchemasToSearch(names, name, TemporarySchemaUse::kSkipped)) {
    if (schema == kPgCatalog && built_in != 0) break;
    if (const ObjectPtr own = names.objects().FindObject(kind, schema, name.back()))
      return own->oid();
  }
  return built_in;
}

SqlResult<Oid> ResolveObject(const CatalogNames& names, ObjectKind kind, const DottedName& name,
                             Oid built_in) {
  COT_TRY(CheckQualifier(names, name));
  const Oid found = LookUpObjectOid(names, kind, name, built_in);
  if (found != built_in) names.Record(BindingKindOf(kind), name, found);
  return found;
}

std::vector<FunctionPtr> FunctionsInScope(const CatalogNames& names, RoutineKind kind,
                                          const DottedName& name) {
  const Catalog& catalog = names.objects();
  std::vector<FunctionPtr> out;
  if (names.bound() != nullptr) {
    // They may have been renamed since.
    for (const catalog::Bindings::Name& one : names.bound()->names()) {
      if (one.kind() != "f" || !std::ranges::equal(one.words(), name)) continue;
      if (FunctionPtr found = catalog.FindFunction(one.oid())) out.push_back(std::move(found));
    }
  } else {
    out = catalog.FunctionsNamed(name.back());
  }
  std::erase_if(out, [&](const FunctionPtr& one) {
    return LookupKindOf(*one) != kind || (kind != RoutineKind::kCast && !names.MayMean(name, *one));
  });
  std::ranges::sort(out, {}, [&](const FunctionPtr& one) {
    return std::tuple(PathPositionOf(names, one->schema()), YieldsToUsers(*one), one->oid());
  });
  return out;
}

SqlResult<std::vector<FunctionPtr>> ResolveFunctions(const CatalogNames& names, RoutineKind kind,
                                                     const DottedName& name) {
  COT_TRY(CheckQualifier(names, name));
  std::vector<FunctionPtr> out;
  std::set<std::vector<Oid>> signatures;
  for (FunctionPtr& one : FunctionsInScope(names, kind, name)) {
    if (signatures.insert(InputTypesOf(*one)).second) out.push_back(std::move(one));
  }
  return out;
}

Oid LookUpSignature(const CatalogNames& names, RoutineKind kind, const DottedName& name,
                    const std::vector<Oid>& types) {
  const BuiltInMatch built_in =
      MayNameBuiltIn(name) ? BuiltInWithSignature(kind, name.back(), types) : BuiltInMatch();
  for (const FunctionPtr& own : FunctionsInScope(names, kind, name)) {
    if (InputTypesOf(*own) != types) continue;
    const bool wins = built_in.oid == 0 ||
                      PathPositionOf(names, own->schema()) < PathPositionOf(names, kPgCatalog) ||
                      (built_in.is_newer && HidesNewerBuiltIns(own->security()));
    return wins ? own->oid() : built_in.oid;
  }
  return built_in.oid;
}

std::vector<Oid> InputTypesOf(const catalog::Function& function) {
  std::vector<Oid> types;
  for (const catalog::Argument& input : function.arguments()) types.push_back(input.type());
  return types;
}

bool IsFunctionVisible(const CatalogNames& names, const catalog::Function& function) {
  return LookUpSignature(names, LookupKindOf(function), {function.name()},
                         InputTypesOf(function)) == function.oid();
}

bool CatalogNames::HasImplicitCast(Oid from, Oid to) const {
  if (rules.is_unbound_definition) return false;
  if (to == type_oid::kRegclass && (from == type_oid::kText || from == type_oid::kVarchar))
    return true;
  if ((!IsOfCatalog(from) && !IsOfCatalog(to)) || !catalog_->HasFunctionNamed(kCastName))
    return false;
  return std::ranges::any_of(FunctionsInScope(*this, RoutineKind::kCast, {std::string(kCastName)}),
                             [&](const FunctionPtr& cast) {
                               return cast->cast_context() == "i" && cast->result() == to &&
                                      cast->arguments(0).type() == from;
                             });
}

}  // namespace coterie::sql
