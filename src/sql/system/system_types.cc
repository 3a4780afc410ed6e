// pg_type, pg_enum, and the rows of pg_constraint for domains.
#include <iterator>
#include <map>
#include <string>

#include "sql/catalog/collations.h"
#include "sql/catalog/definitions.h"
#include "sql/print/definitions.h"
#include "sql/run/execution.h"
#include "sql/system/system_security.h"
#include "sql/types/names.h"
#include "sql/types/texts.h"
#include "sql/types/type_io.h"

namespace coterie::sql {

namespace {

/// The columns that follow from the type's OID.
void AddTypeRow(Oid type, std::string_view name, Oid schema, Datum owner, char kind, Rows& rows) {
  const Oid held = RepresentationOf(type);
  const Type* const known = FindType(held);
  const int length = known != nullptr ? known->length : IsEnum(held) ? 4 : -1;
  const bool is_by_value =
      length == 1 || length == 2 || length == 4 || (length == 8 && held != type_oid::kMacaddr8);
  // All ranges have the same functions, and so have all multiranges.
  const BuiltInRange& like = kBuiltInRanges[0];
  const TypeIo io = TypeIoOf(IsUserRange(type)        ? like.range
                             : IsUserMultirange(type) ? like.multirange
                                                      : type);
  rows.Add({{"oid", Number(type)},
            {"typname", Text(name)},
            {"typnamespace", Number(schema)},
            {"typowner", std::move(owner)},
            {"typlen", Number(length)},
            {"typbyval", Datum(is_by_value)},
            {"typtype", Letter(kind)},
            {"typcategory", Letter(kind == 'p' ? 'P' : CategoryOf(type))},
            {"typisdefined", Datum(true)},
            {"typdelim", Letter(',')},
            {"typinput", Number(io.input)},
            {"typoutput", Number(io.output)},
            {"typreceive", Number(io.receive)},
            {"typsend", Number(io.send)},
            {"typtypmod", Number(-1)},
            {"typalign", Letter(IsComposite(type) && kind != 'p' ? 'd' : 'i')},
            {"typstorage", Letter(length == -1 ? 'x' : 'p')},
            {"typcollation", Number(ShownCollation(type, 0))}});
  if (known == nullptr || IsComposite(type)) return;
  rows.Set({{"typalign", Letter(known->alignment)},
            {"typstorage", Letter(known->storage)},
            {"typcollation", Number(known->collation)}});
}

/// "_name", with more underscores if a type has that name.
std::string NameOfArrayType(const Catalog& catalog, Oid schema, std::string name) {
  for (std::size_t tries = 0; tries < kNameMax; ++tries) {
    name.insert(0, 1, '_');
    name.resize(Clipped(name, kNameMax).size());
    if (catalog.FindEnum(schema, name) == nullptr && catalog.FindDomain(schema, name) == nullptr &&
        catalog.FindObject(ObjectKind::kType, schema, name) == nullptr &&
        catalog.Find(schema, name) == nullptr) {
      break;
    }
  }
  return name;
}

/// Its array type, and then the type itself.
template <class Entry>
void AddUserType(const Catalog& catalog, const Entry& entry, Oid type, char kind,
                 const Execution& x, Rows& rows) {
  const Datum owner = OwnerOid(entry.security(), x);
  AddTypeRow(PartnerOf(type), NameOfArrayType(catalog, entry.schema(), entry.name()),
             entry.schema(), owner, 'b', rows);
  rows.Set({{"typelem", Number(type)}});
  AddTypeRow(type, entry.name(), entry.schema(), owner, kind, rows);
  rows.Set({{"typarray", Number(PartnerOf(type))}});
}

void FillTypes(const Catalog& catalog, Execution& x, Rows& rows) {
  for (const Type& type : AllTypes()) {
    AddTypeRow(type.oid, type.name, kPgCatalog, Number(kPostgresRole),
               type.category == 'P' ? 'p' : type.kind, rows);
    rows.Set({{"typispreferred", Datum(type.preferred)},
              {"typelem", Number(type.element)},
              {"typarray", Number(type.array)}});
  }
  for (const auto& [oid, type] : catalog.enums()) {
    AddUserType(catalog, *type, oid, 'e', x, rows);
    rows.Set({{"typacl", AclOf(type->security(), x)}});
  }
  for (const auto& [oid, type] : catalog.objects()) {
    if (!type->has_range()) continue;
    AddUserType(catalog, *type, oid, IsRange(oid) ? 'r' : 'm', x, rows);
    rows.Set({{"typacl", AclOf(type->security(), x)}});
  }
  for (const auto& [oid, domain] : catalog.domains()) {
    AddUserType(catalog, *domain, oid, 'd', x, rows);
    rows.Set({{"typacl", AclOf(domain->security(), x)},
              {"typnotnull", Datum(domain->not_null())},
              {"typbasetype", Number(domain->base())},
              {"typtypmod", Number(domain->modifier())},
              {"typndims", Number(!IsDomain(domain->base()) && CategoryOf(oid) == 'A' ? 1 : 0)}});
    if (domain->collation() != 0) rows.Set({{"typcollation", Number(domain->collation())}});
    if (domain->default_text().empty()) continue;
    const Datum shown(ShownDefault(*domain, x.session));
    rows.Set({{"typdefaultbin", shown}, {"typdefault", shown}});
  }
  for (const TablePtr& table : rows.Relations(catalog)) {
    if (table->stored.row_type() == 0) continue;
    AddUserType(catalog, table->stored, table->stored.row_type(), 'c', x, rows);
    rows.Set({{"typrelid", Number(table->oid())}});
    if (table->kind() == 'c') rows.Set({{"typacl", AclOf(table->stored.security(), x)}});
  }
}

/// The numbers that PostgreSQL would have given the values, in the order in which they were added:
/// one in the middle of its neighbours, and 1, 2, 3 ... for all if a float has no such number.
std::map<int, float> SortOrdersOf(const catalog::Enum& type) {
  std::map<Oid, int> by_age;
  for (int i = 0; i < type.values_size(); ++i) by_age[type.values(i).oid()] = i;
  std::map<int, float> orders;
  for (const auto& [oid, position] : by_age) {
    const auto after = orders.upper_bound(position);
    if (after == orders.end()) {
      orders[position] = orders.empty() ? 1 : std::prev(after)->second + 1;
      continue;
    }
    if (after == orders.begin()) {
      orders[position] = after->second - 1;
      continue;
    }
    const auto before = std::prev(after);
    const auto middle = [&] { return (before->second + after->second) / 2; };
    if (middle() == before->second || middle() == after->second) {
      float next = 0;
      for (auto& one : orders) one.second = ++next;
    }
    orders[position] = middle();
  }
  return orders;
}

void FillEnumValues(const Catalog& catalog, Execution& /*x*/, Rows& rows) {
  for (const auto& [oid, type] : catalog.enums()) {
    for (const auto& [i, order] : SortOrdersOf(*type)) {
      rows.Add({{"oid", Number(type->values(i).oid())},
                {"enumtypid", Number(oid)},
                {"enumsortorder", Datum(static_cast<double>(order))},
                {"enumlabel", Text(type->values(i).label())}});
    }
  }
}

void FillDomainConstraints(const Catalog& catalog, Execution& x, Rows& rows) {
  for (const auto& [oid, domain] : catalog.domains()) {
    for (const catalog::Check& check : domain->checks()) {
      rows.Add({{"oid", Number(check.oid())},
                {"conname", Text(check.name())},
                {"connamespace", Number(domain->schema())},
                {"contype", Letter('c')},
                {"convalidated", Datum(!check.not_valid())},
                {"contypid", Number(oid)},
                {"conislocal", Datum(true)},
                {"conbin", Text(ShownCheck(*domain, check, x.session))}});
    }
  }
}

}  // namespace

std::span<const SystemRowSource> TypeRowSources() {
  static constexpr SystemRowSource kSources[] = {{"pg_type", FillTypes},
                                                 {"pg_enum", FillEnumValues},
                                                 {"pg_constraint", FillDomainConstraints}};
  return kSources;
}

std::span<const SessionFunction> TypeCatalogFunctions() { return {}; }

}  // namespace coterie::sql
