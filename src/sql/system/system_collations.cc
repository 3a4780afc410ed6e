// pg_collation, and the functions about collations.
#include <utility>

#include "sql/catalog/collations.h"
#include "sql/catalog/object_names.h"
#include "sql/run/execution.h"
#include "sql/system/system_rows.h"
#include "sql/system/system_security.h"
#include "sql/types/calls.h"
#include "sql/types/collation/icu.h"

namespace coterie::sql {

namespace {

constexpr int kAnyEncoding = -1, kUtf8Encoding = 6;

void SetLocaleColumns(char provider, std::string_view locale, std::string_view ctype, Rows* rows) {
  if (provider == 'i') rows->Set({{"colliculocale", Text(locale)}});
  if (provider == 'c') rows->Set({{"collcollate", Text(locale)}, {"collctype", Text(ctype)}});
}

// The first listing opens all of ICU's collators, so it yields between them.
runtime::Task<SqlStatus> LoadBuiltInCollations(Execution* x, Rows* rows) {
  constexpr std::size_t kRowsOfWork = 16;
  for (const BuiltInCollation& one : BuiltInCollations()) {
    if (x->Count(kRowsOfWork)) COT_CO_TRY(co_await x->Rest());
    const bool is_utf8 = one.oid == kUcsBasicCollation || one.oid == kCUtf8Collation;
    rows->Add({{"oid", Number(one.oid)},
               {"collname", Text(one.name)},
               {"collnamespace", Number(kPgCatalog)},
               {"collowner", Number(kPostgresRole)},
               {"collprovider", Letter(one.provider)},
               {"collisdeterministic", Datum(true)},
               {"collencoding", Number(is_utf8 ? kUtf8Encoding : kAnyEncoding)}});
    SetLocaleColumns(one.provider, one.locale, one.locale, rows);
    if (one.provider != 'i') continue;
    COT_CO_ASSIGN(std::string version, CollatorVersion(one.locale));
    rows->Set({{"collversion", Datum(std::move(version))}});
  }
  co_return SqlStatus();
}

void FillUserCollations(const Catalog& catalog, Execution& x, Rows& rows) {
  for (const auto& [oid, object] : catalog.objects()) {
    if (!object->has_collation()) continue;
    const catalog::Collation& one = object->collation();
    const char provider = one.provider() == "i" ? 'i' : 'c';
    rows.Add({{"oid", Number(oid)},
              {"collname", Text(object->name())},
              {"collnamespace", Number(object->schema())},
              {"collowner", OwnerOid(object->security(), x)},
              {"collprovider", Letter(provider)},
              {"collisdeterministic", Datum(!one.nondeterministic())},
              {"collencoding", Number(provider == 'i' ? kAnyEncoding : kUtf8Encoding)}});
    SetLocaleColumns(provider, one.locale(), one.ctype(), &rows);
    if (provider == 'i') rows.Set({{"collversion", Text(one.version())}});
  }
}

const CatalogNames& NamesOfCollations(const Execution& x) {
  return *static_cast<const CatalogNames*>(x.call.style.names);
}

SqlResult<Datum> CallIsCollationVisible(Arguments a, Execution& x) {
  const auto oid = static_cast<Oid>(a[0].integer());
  const CatalogNames& names = NamesOfCollations(x);
  if (const BuiltInCollation* const known = FindBuiltInCollation(oid))
    return Datum(IsCollationVisible(names, known->name, oid));
  const ObjectPtr object = names.objects().FindObject(oid);
  if (object == nullptr || !object->has_collation()) return Datum();
  return Datum(IsCollationVisible(names, object->name(), oid));
}

SqlResult<Datum> ActualCollationVersion(Arguments a, Execution& x) {
  COT_ASSIGN(const CollationRules rules,
             RulesOfCollation(NamesOfCollations(x).objects(), static_cast<Oid>(a[0].integer())));
  if (!rules.is_icu) return Datum();
  COT_ASSIGN(std::string version, CollatorVersion(rules.locale));
  return Datum(std::move(version));
}

/// Each index records the version of its collator, and a database none.
SqlResult<Datum> DatabaseCollationVersion(Arguments, Execution&) { return Datum(); }

}  // namespace

std::span<const SystemRowSource> CollationRowSources() {
  static constexpr SystemRowSource kAll[] = {
      {.table = "pg_collation", .load = LoadBuiltInCollations},
      {.table = "pg_collation", .fill = FillUserCollations}};
  return kAll;
}

std::span<const SessionFunction> CollationFunctions() {
  using namespace type_oid;
  static const std::vector<SessionFunction> functions = {
      {.name = "pg_collation_is_visible",
       .since = 10,
       .arguments = {kOid},
       .result = kBool,
       .call = CallIsCollationVisible},
      {.name = "pg_collation_actual_version",
       .arguments = {kOid},
       .result = kText,
       .call = ActualCollationVersion},
      {.name = "pg_database_collation_actual_version",
       .arguments = {kOid},
       .result = kText,
       .call = DatabaseCollationVersion}};
  return functions;
}

}  // namespace coterie::sql
