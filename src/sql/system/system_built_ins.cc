// The built-in operators and casts in pg_operator and pg_cast, and the session functions in
// pg_proc.
#include <algorithm>
#include <vector>

#include "sql/catalog/listed_functions.h"
#include "sql/system/system_rows.h"
#include "sql/types/coercion.h"

namespace coterie::sql {

namespace {

void FillBuiltInOperators(const Catalog&, Execution&, Rows& rows) {
  for (const Operator& one : AllOperators()) {
    rows.Add({{"oid", Number(one.oid)},
              {"oprname", Text(one.name)},
              {"oprnamespace", Number(kPgCatalog)},
              {"oprowner", Number(kPostgresRole)},
              {"oprkind", Letter(one.left == 0 ? 'l' : 'b')},
              {"oprleft", Number(one.left)},
              {"oprright", Number(one.right)},
              {"oprresult", Number(one.result)},
              {"oprcode", Number(one.function)}});
  }
}

void FillBuiltInCasts(const Catalog&, Execution&, Rows& rows) {
  Oid oid = 10'000;  // PostgreSQL has no fixed OIDs for them either
  for (const CastRow& one : AllCasts()) {
    rows.Add({{"oid", Number(oid++)},
              {"castsource", Number(one.source)},
              {"casttarget", Number(one.target)},
              {"castfunc", Number(one.function)},
              {"castcontext", Letter(one.context)},
              {"castmethod", Letter(one.by_text         ? 'i'
                                    : one.function == 0 ? 'b'
                                                        : 'f')}});
  }
}

void FillSessionFunctions(const Catalog&, Execution&, Rows& rows) {
  constexpr Oid kInternalLanguage = 12;
  std::size_t position = 0;
  for (const SessionFunction* one : AllSessionFunctions()) {
    std::vector<Oid> arguments = one->arguments;
    std::ranges::replace(arguments, Oid{0}, type_oid::kAny);
    rows.Add(
        {{"oid", Number(OidOfSessionFunction(position++))},
         {"proname", Text(one->name)},
         {"pronamespace", Number(one->name.starts_with("_pg_") ? kInformationSchema : kPgCatalog)},
         {"proowner", Number(kPostgresRole)},
         {"prolang", Number(kInternalLanguage)},
         {"procost", Datum(1.0)},
         {"prokind", Letter('f')},
         {"proisstrict", Datum(one->strict)},
         {"proretset", Datum(one->set)},
         {"provolatile", Letter(one->is_volatile || one->ask != nullptr ? 'v' : 's')},
         {"proparallel", Letter('r')},
         {"pronargs", Number(std::ssize(arguments))},
         {"prorettype", Number(one->result)},
         {"proargtypes", NumberVector(type_oid::kOid, arguments)},
         {"prosrc", Text(one->name)}});
  }
}

}  // namespace

std::span<const SystemRowSource> BuiltInRowSources() {
  static constexpr SystemRowSource kSources[] = {{"pg_operator", FillBuiltInOperators},
                                                 {"pg_cast", FillBuiltInCasts},
                                                 {"pg_proc", FillSessionFunctions}};
  return kSources;
}

}  // namespace coterie::sql
