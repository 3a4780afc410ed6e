// The rows of pg_catalog about range types, besides those of pg_type.
#include <algorithm>

#include "sql/catalog/routines.h"
#include "sql/system/system_rows.h"
#include "sql/types/inverted/operator_classes.h"
#include "sql/types/names.h"

namespace coterie::sql {

namespace {

void AddRangeRow(Oid range, Oid subtype, Rows& rows) {
  const OperatorClass* const order =
      DefaultOperatorClass(method_oid::kBtree, RepresentationOf(subtype));
  rows.Add({{"rngtypid", Number(range)},
            {"rngsubtype", Number(subtype)},
            {"rngmultitypid", Number(MultirangeOf(range))},
            {"rngsubopc", Number(order != nullptr ? order->oid : 0)}});
}

/// The function whose name is the range type's and a suffix; 0: there is none.
Oid SupportFunctionOfRange(Oid range, std::string_view suffix) {
  const std::span<const Function> named =
      FunctionsNamed(std::string(FindType(range)->name).append(suffix));
  return named.empty() ? 0 : named.front().oid;
}

void FillRanges(const Catalog& catalog, Execution& /*x*/, Rows& rows) {
  constexpr Oid kCollationOfDatabase = 100;
  for (const BuiltInRange& one : kBuiltInRanges) {
    AddRangeRow(one.range, one.subtype, rows);
    rows.Set({{"rngcanonical", Number(SupportFunctionOfRange(one.range, "_canonical"))},
              {"rngsubdiff", Number(SupportFunctionOfRange(one.range, "_subdiff"))}});
  }
  for (const auto& [oid, object] : catalog.objects()) {
    if (!IsUserRange(oid)) continue;
    const catalog::RangeType& range = object->range();
    const Oid element = ElementOf(range.subtype());
    const bool is_text = CategoryOf(element != 0 ? element : range.subtype()) == 'S';
    AddRangeRow(oid, range.subtype(), rows);
    rows.Set({{"rngcollation", Number(range.collation() != 0 ? range.collation()
                                      : is_text              ? kCollationOfDatabase
                                                             : 0)},
              {"rngsubdiff", Number(range.difference_function())}});
  }
}

/// A user's range is cast to its multirange by a constructor, whose OID the cast shares.
void FillRangeCasts(const Catalog& catalog, Execution& /*x*/, Rows& rows) {
  for (const auto& [oid, function] : catalog.functions()) {
    if (!IsConstructor(*function) || function->body() != "multirange_constructor1") continue;
    rows.Add({{"oid", Number(oid)},
              {"castsource", Number(RangeOf(function->result()))},
              {"casttarget", Number(function->result())},
              {"castfunc", Number(oid)},
              {"castcontext", Letter('e')},
              {"castmethod", Letter('f')}});
  }
}

}  // namespace

std::span<const SystemRowSource> RangeRowSources() {
  static constexpr SystemRowSource kSources[] = {{.table = "pg_range", .fill = FillRanges},
                                                 {.table = "pg_cast", .fill = FillRangeCasts}};
  return kSources;
}

}  // namespace coterie::sql
