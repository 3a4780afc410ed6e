// The system tables and functions that describe access methods and operator classes.
#include <algorithm>
#include <set>

#include "sql/catalog/index_classes.h"
#include "sql/run/execution.h"
#include "sql/state/session_state.h"
#include "sql/system/system_rows.h"
#include "sql/system/system_security.h"
#include "sql/types/calls.h"
#include "sql/types/texts.h"

namespace coterie::sql {

namespace {

void FillAccessMethods(const Catalog& catalog, Execution& /*x*/, Rows& rows) {
  const auto add = [&rows](Oid oid, std::string_view name, Oid handler, char type) {
    rows.Add({{"oid", Number(oid)},
              {"amname", Text(name)},
              {"amhandler", Number(handler)},
              {"amtype", Letter(type)}});
  };
  add(2, "heap", 3, 't');
  for (const AccessMethod& one : AllAccessMethods()) {
    if (!IsVectorMethod(one.oid) || catalog.FindExtension("vector") != nullptr)
      add(one.oid, one.name, one.handler, 'i');
  }
}

Datum OwnerOfOperatorClass(const Catalog& catalog, const OperatorClass& one, Execution& x) {
  const ObjectPtr member = IsExtensionMember(one.oid) ? catalog.FindObject(one.oid) : nullptr;
  return member == nullptr ? Number(kPostgresRole) : OwnerOid(member->security(), x);
}

void FillOperatorClasses(const Catalog& catalog, Execution& x, Rows& rows) {
  for (const OperatorClass& one : AllOperatorClasses()) {
    const Oid schema = SchemaOfOperatorClass(catalog, one);
    if (schema == 0) continue;
    rows.Add({{"oid", Number(one.oid)},
              {"opcmethod", Number(one.method)},
              {"opcname", Text(one.name)},
              {"opcnamespace", Number(schema)},
              {"opcowner", OwnerOfOperatorClass(catalog, one, x)},
              {"opcfamily", Number(one.family)},
              {"opcintype", Number(one.type)},
              {"opcdefault", Datum(one.is_default)},
              {"opckeytype", Number(one.key_type)}});
  }
}

void FillOperatorFamilies(const Catalog& catalog, Execution& x, Rows& rows) {
  std::set<Oid> listed;
  for (const OperatorClass& one : AllOperatorClasses()) {
    const Oid schema = SchemaOfOperatorClass(catalog, one);
    if (schema == 0 || !listed.insert(one.family).second) continue;
    rows.Add({{"oid", Number(one.family)},
              {"opfmethod", Number(one.method)},
              {"opfname", Text(one.family_name)},
              {"opfnamespace", Number(schema)},
              {"opfowner", OwnerOfOperatorClass(catalog, one, x)}});
  }
}

/// Null: the database has none whose `field` is that OID.
const OperatorClass* InstalledClassBy(Oid OperatorClass::* field, const Datum& oid, Execution& x) {
  const auto all = AllOperatorClasses();
  const auto found = std::ranges::find(all, static_cast<Oid>(oid.integer()), field);
  const bool exists = found != all.end() && SchemaOfOperatorClass(*x.session.catalog, *found) != 0;
  return exists ? &*found : nullptr;
}

template <Oid OperatorClass::* Field>
SqlResult<Datum> IsClassVisibleBy(Arguments arguments, Execution& x) {
  const OperatorClass* const found = InstalledClassBy(Field, arguments[0], x);
  return found == nullptr ? Datum() : Datum(IsOperatorClassVisible(x.names(), *found));
}

SqlResult<Datum> ValidateOperatorClass(Arguments arguments, Execution& x) {
  if (InstalledClassBy(&OperatorClass::oid, arguments[0], x) != nullptr) return Datum(true);
  return Refuse("42704", "the operator class does not exist");
}

using IndexProperties = std::initializer_list<std::pair<std::string_view, bool>>;

/// NULL: it is none of them.
Datum IndexPropertyNamed(const Datum& name, IndexProperties properties) {
  const std::string wanted = ToLower(name.text());
  for (const auto& [known, holds] : properties) {
    if (known == wanted) return Datum(holds);
  }
  return {};
}

SqlResult<Datum> HasMethodProperty(Arguments arguments, Execution& /*x*/) {
  const AccessMethod* const method = FindAccessMethod(static_cast<Oid>(arguments[0].integer()));
  if (method == nullptr) return Datum();
  const bool is_btree = method->oid == method_oid::kBtree;
  return IndexPropertyNamed(arguments[1], {{"can_order", is_btree},
                                           {"can_unique", is_btree},
                                           {"can_multi_col", method->is_multicolumn},
                                           {"can_exclude", method->can_exclude},
                                           {"can_include", method->can_include}});
}

const catalog::Index* IndexWithProperties(const Datum& oid, Execution& x) {
  return x.session.catalog->FindIndex(static_cast<Oid>(oid.integer())).index;
}

// These answer as PostgreSQL does, since tools ask in order to rebuild a definition.
SqlResult<Datum> HasIndexProperty(Arguments arguments, Execution& x) {
  const catalog::Index* const index = IndexWithProperties(arguments[0], x);
  if (index == nullptr) return Datum();
  using namespace method_oid;
  const AccessMethod& method = AccessMethodOf(*index);
  return IndexPropertyNamed(arguments[1],
                            {{"clusterable", method.can_cluster},
                             {"index_scan", method.oid != kGin && method.oid != kBrin},
                             {"bitmap_scan", true},
                             {"backward_scan", method.oid == kBtree || method.oid == kHash}});
}

SqlResult<Datum> HasIndexColumnProperty(Arguments arguments, Execution& x) {
  const catalog::Index* const index = IndexWithProperties(arguments[0], x);
  const std::int64_t column = arguments[1].integer();
  if (index == nullptr || column < 1 || column > index->parts_size() + index->include_size())
    return Datum();
  if (column > index->parts_size()) {
    return IndexPropertyNamed(
        arguments[2], {{"orderable", false}, {"distance_orderable", false}, {"returnable", true}});
  }
  using namespace method_oid;
  const Oid method = AccessMethodOf(*index).oid;
  const catalog::IndexPart& part = index->parts(static_cast<int>(column) - 1);
  const bool ordered = method == kBtree, nulls_first = part.descending() != part.nulls_reversed();
  return IndexPropertyNamed(arguments[2], {{"asc", ordered && !part.descending()},
                                           {"desc", part.descending()},
                                           {"nulls_first", nulls_first},
                                           {"nulls_last", ordered && !nulls_first},
                                           {"orderable", ordered},
                                           {"distance_orderable", false},
                                           {"returnable", ordered},
                                           {"search_array", ordered},
                                           {"search_nulls", method != kGin && method != kHash}});
}

SqlResult<Datum> RefusePendingList(Arguments /*arguments*/, Execution& /*x*/) {
  return Refuse("0A000", "gin_clean_pending_list is not supported: indexes have no pending list");
}

}  // namespace

std::span<const SystemRowSource> IndexRowSources() {
  static constexpr SystemRowSource kSources[] = {{"pg_am", FillAccessMethods},
                                                 {"pg_opclass", FillOperatorClasses},
                                                 {"pg_opfamily", FillOperatorFamilies}};
  return kSources;
}

std::span<const SessionFunction> IndexCatalogFunctions() {
  using namespace type_oid;
  static const std::vector<SessionFunction> all = {
      {.name = "pg_opclass_is_visible",
       .since = 10,
       .arguments = {kOid},
       .result = kBool,
       .call = IsClassVisibleBy<&OperatorClass::oid>},
      {.name = "pg_opfamily_is_visible",
       .since = 10,
       .arguments = {kOid},
       .result = kBool,
       .call = IsClassVisibleBy<&OperatorClass::family>},
      {.name = "amvalidate", .arguments = {kOid}, .result = kBool, .call = ValidateOperatorClass},
      {.name = "pg_indexam_has_property",
       .arguments = {kOid, kText},
       .result = kBool,
       .call = HasMethodProperty},
      {.name = "pg_index_has_property",
       .arguments = {kRegclass, kText},
       .result = kBool,
       .call = HasIndexProperty},
      {.name = "pg_index_column_has_property",
       .arguments = {kRegclass, kInt4, kText},
       .result = kBool,
       .call = HasIndexColumnProperty},
      {.name = "gin_clean_pending_list",
       .arguments = {kRegclass},
       .result = kInt8,
       .call = RefusePendingList},
  };
  return all;
}

}  // namespace coterie::sql
