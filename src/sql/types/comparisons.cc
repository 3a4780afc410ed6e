#include <algorithm>

#include "sql/types/forms.h"
#include "sql/types/reals.h"

// Each comparison once for what is held alike and compared at once, and once for the rest.

namespace coterie::sql::functions {
namespace {

int Order(Arguments a, Types types) { return Compare(types[0], a[0], a[1]); }

/// Error: 42883, the elements have no order.
SqlResult<int> OrderArrays(Arguments a, Types types) {
  const Type* const type = FindType(types[0]);
  if (type != nullptr && !IsOrdered(types[0])) {
    return Refuse(state::kNoFunction,
                  fmt::format("could not identify a comparison function for type {}",
                              FormatType(type->element, -1)));
  }
  if (GenericTypeOf(a[0].array().element) != GenericTypeOf(a[1].array().element)) {
    return Refuse(state::kMismatch, "cannot compare arrays of different element types");
  }
  return Compare(types[0], a[0], a[1]);
}
SqlResult<Datum> Answer(SqlResult<int> order, bool (*holds)(int)) {
  if (!order) return std::unexpected(std::move(order.error()));
  return Datum(holds(*order));
}

}  // namespace

COT_SQL(EqualIntegers,
        "int2eq int4eq int8eq int24eq int42eq int48eq int84eq int28eq int82eq oideq chareq "
        "xideq cideq xid8eq date_eq time_eq timestamp_eq cash_eq") {
  return Datum(a[0].integer() == a[1].integer());
}
COT_SQL(UnequalIntegers,
        "int2ne int4ne int8ne int24ne int42ne int48ne int84ne int28ne int82ne oidne charne "
        "xidneq xid8ne date_ne time_ne timestamp_ne cash_ne") {
  return Datum(a[0].integer() != a[1].integer());
}
COT_SQL(LessIntegers,
        "int2lt int4lt int8lt int24lt int42lt int48lt int84lt int28lt int82lt oidlt xid8lt "
        "date_lt time_lt timestamp_lt cash_lt") {
  return Datum(a[0].integer() < a[1].integer());
}
COT_SQL(LessOrEqualIntegers,
        "int2le int4le int8le int24le int42le int48le int84le int28le int82le oidle xid8le "
        "date_le time_le timestamp_le cash_le") {
  return Datum(a[0].integer() <= a[1].integer());
}
COT_SQL(GreaterIntegers,
        "int2gt int4gt int8gt int24gt int42gt int48gt int84gt int28gt int82gt oidgt xid8gt "
        "date_gt time_gt timestamp_gt cash_gt") {
  return Datum(a[0].integer() > a[1].integer());
}
COT_SQL(GreaterOrEqualIntegers,
        "int2ge int4ge int8ge int24ge int42ge int48ge int84ge int28ge int82ge oidge xid8ge "
        "date_ge time_ge timestamp_ge cash_ge") {
  return Datum(a[0].integer() >= a[1].integer());
}

COT_SQL(EqualTexts, "texteq nameeq nameeqtext texteqname byteaeq uuid_eq enum_eq") {
  return Datum(a[0].text() == a[1].text());
}
COT_SQL(UnequalTexts, "textne namene namenetext textnename byteane uuid_ne enum_ne") {
  return Datum(a[0].text() != a[1].text());
}
COT_SQL(LessTexts, "text_lt namelt namelttext textltname bytealt uuid_lt text_pattern_lt enum_lt") {
  return Datum(a[0].text() < a[1].text());
}
COT_SQL(LessOrEqualTexts,
        "text_le namele nameletext textlename byteale uuid_le text_pattern_le enum_le") {
  return Datum(a[0].text() <= a[1].text());
}
COT_SQL(GreaterTexts,
        "text_gt namegt namegttext textgtname byteagt uuid_gt text_pattern_gt enum_gt") {
  return Datum(a[0].text() > a[1].text());
}
COT_SQL(GreaterOrEqualTexts,
        "text_ge namege namegetext textgename byteage uuid_ge text_pattern_ge enum_ge") {
  return Datum(a[0].text() >= a[1].text());
}

COT_SQL(EqualReals, "float4eq float8eq float48eq float84eq") {
  return Datum(CompareReals(a[0].real(), a[1].real()) == 0);
}
COT_SQL(UnequalReals, "float4ne float8ne float48ne float84ne") {
  return Datum(CompareReals(a[0].real(), a[1].real()) != 0);
}
COT_SQL(LessReals, "float4lt float8lt float48lt float84lt") {
  return Datum(CompareReals(a[0].real(), a[1].real()) < 0);
}
COT_SQL(LessOrEqualReals, "float4le float8le float48le float84le") {
  return Datum(CompareReals(a[0].real(), a[1].real()) <= 0);
}
COT_SQL(GreaterReals, "float4gt float8gt float48gt float84gt") {
  return Datum(CompareReals(a[0].real(), a[1].real()) > 0);
}
COT_SQL(GreaterOrEqualReals, "float4ge float8ge float48ge float84ge") {
  return Datum(CompareReals(a[0].real(), a[1].real()) >= 0);
}

COT_SQL(Equal,
        "booleq bpchareq numeric_eq interval_eq timetz_eq jsonb_eq oidvectoreq "
        "network_eq macaddr_eq macaddr8_eq biteq pg_lsn_eq tideq tsvector_eq tsquery_eq "
        "range_eq multirange_eq") {
  return Datum(Order(a, types) == 0);
}
COT_SQL(Unequal,
        "boolne bpcharne numeric_ne interval_ne timetz_ne jsonb_ne oidvectorne "
        "network_ne macaddr_ne macaddr8_ne bitne pg_lsn_ne tidne tsvector_ne tsquery_ne "
        "range_ne multirange_ne") {
  return Datum(Order(a, types) != 0);
}
COT_SQL(Less,
        "boollt bpcharlt numeric_lt interval_lt timetz_lt jsonb_lt oidvectorlt charlt "
        "network_lt macaddr_lt macaddr8_lt bitlt pg_lsn_lt tidlt tsvector_lt tsquery_lt "
        "range_lt multirange_lt") {
  return Datum(Order(a, types) < 0);
}
COT_SQL(LessOrEqual,
        "boolle bpcharle numeric_le interval_le timetz_le jsonb_le oidvectorle charle "
        "network_le macaddr_le macaddr8_le bitle pg_lsn_le tidle tsvector_le tsquery_le "
        "range_le multirange_le") {
  return Datum(Order(a, types) <= 0);
}
COT_SQL(Greater,
        "boolgt bpchargt numeric_gt interval_gt timetz_gt jsonb_gt oidvectorgt chargt "
        "network_gt macaddr_gt macaddr8_gt bitgt pg_lsn_gt tidgt tsvector_gt tsquery_gt "
        "range_gt multirange_gt") {
  return Datum(Order(a, types) > 0);
}
COT_SQL(GreaterOrEqual,
        "boolge bpcharge numeric_ge interval_ge timetz_ge jsonb_ge oidvectorge charge "
        "network_ge macaddr_ge macaddr8_ge bitge pg_lsn_ge tidge tsvector_ge tsquery_ge "
        "range_ge multirange_ge") {
  return Datum(Order(a, types) >= 0);
}

COT_SQL(ThreeWayComparison,
        "network_cmp macaddr_cmp macaddr8_cmp bitcmp pg_lsn_cmp bttidcmp cash_cmp tsvector_cmp "
        "tsquery_cmp range_cmp multirange_cmp") {
  return Integer(std::clamp(Order(a, types), -1, 1));
}

COT_SQL(LargerInOrder, "network_larger cashlarger pg_lsn_larger tidlarger") {
  return a[Order(a, types) > 0 ? 0 : 1];
}
COT_SQL(SmallerInOrder, "network_smaller cashsmaller pg_lsn_smaller tidsmaller") {
  return a[Order(a, types) < 0 ? 0 : 1];
}

COT_SQL(EqualArrays, "array_eq") {
  return Answer(OrderArrays(a, types), [](int order) { return order == 0; });
}
COT_SQL(UnequalArrays, "array_ne") {
  return Answer(OrderArrays(a, types), [](int order) { return order != 0; });
}
COT_SQL(LessArrays, "array_lt") {
  return Answer(OrderArrays(a, types), [](int order) { return order < 0; });
}
COT_SQL(LessOrEqualArrays, "array_le") {
  return Answer(OrderArrays(a, types), [](int order) { return order <= 0; });
}
COT_SQL(GreaterArrays, "array_gt") {
  return Answer(OrderArrays(a, types), [](int order) { return order > 0; });
}
COT_SQL(GreaterOrEqualArrays, "array_ge") {
  return Answer(OrderArrays(a, types), [](int order) { return order >= 0; });
}

}  // namespace coterie::sql::functions
