#include <algorithm>
#include <array>

#include "sql/types/extensions/extension.h"
#include "sql/types/function_parameters.h"
#include "sql/types/names.h"

namespace coterie::sql {
namespace {

template <Oid... kTypes>
constexpr std::array<Oid, sizeof...(kTypes)> kList = {kTypes...};

}  // namespace

namespace functions {

#define COT_FUNCTION(oid, since, name, result, traits, call, ...) \
  SqlResult<Datum> call(Arguments, Types, const CallContext&);
#include "sql/types/functions.inc"
#undef COT_FUNCTION
#define COT_AGGREGATE(oid, since, name, result, begin, ...) \
  std::unique_ptr<Accumulator> begin(Types, const CallContext&);
#include "sql/types/aggregates.inc"
#undef COT_AGGREGATE

}  // namespace functions

namespace {

/// `traits`: its volatility, 's' if it is strict, 'v' if variadic, 'r' if it gives rows, and how
/// many arguments may be left out.
constexpr Function RowOf(Oid oid, Since since, std::string_view name,
                         std::span<const Oid> arguments, Oid result, std::string_view traits,
                         decltype(Function::call) call) {
  const char last = traits.back();
  return {.oid = oid,
          .name = name,
          .arguments = arguments,
          .result = result,
          .defaults = static_cast<std::uint8_t>(last >= '1' && last <= '9' ? last - '0' : 0),
          .variadic = traits.find('v', 1) != std::string_view::npos,
          .strict = traits.find('s', 1) != std::string_view::npos,
          .set = traits.find('r', 1) != std::string_view::npos,
          .volatility = traits[0],
          .call = call,
          .since = since};
}

constexpr Function kFunctions[] = {
#define COT_FUNCTION(oid, since, name, result, traits, call, ...) \
  RowOf(oid, since, name, kList<__VA_ARGS__>, result, traits, functions::call),
#include "sql/types/functions.inc"
#undef COT_FUNCTION
};

constexpr Aggregate kAggregates[] = {
#define COT_AGGREGATE(oid, since, name, result, begin, ...) \
  {oid, name, kList<__VA_ARGS__>, result, functions::begin, since},
#include "sql/types/aggregates.inc"
#undef COT_AGGREGATE
};

constexpr Operator kOperators[] = {
#define COT_OPERATOR(oid, name, left, right, result, function) \
  {oid, name, left, right, result, function},
#include "sql/types/operators.inc"
#undef COT_OPERATOR
};

/// Rows of kFunctions in the order of their numbers.
constexpr std::uint16_t kByOid[] = {
#include "sql/types/function_order.inc"
};

constexpr BuiltInParameter kParameters[] = {
#define COT_PARAMETER(...) {__VA_ARGS__},
#include "sql/types/function_parameters.inc"
#undef COT_PARAMETER
};

template <class Row>
std::span<const Row> Named(std::span<const Row> rows, std::string_view name) {
  const auto found = std::ranges::equal_range(rows, name, {}, &Row::name);
  return {found.begin(), found.end()};
}

}  // namespace

std::span<const Function> AllFunctions() { return kFunctions; }
std::span<const Aggregate> AllAggregates() { return kAggregates; }
std::span<const Operator> AllOperators() { return kOperators; }

std::span<const Function> FunctionsNamed(std::string_view name) {
  return Named(AllFunctions(), name);
}
std::span<const Aggregate> AggregatesNamed(std::string_view name) {
  return Named(AllAggregates(), name);
}
std::span<const Operator> OperatorsNamed(std::string_view name) {
  return Named(AllOperators(), name);
}

std::span<const BuiltInParameter> BuiltInParametersOf(Oid function) {
  const auto found =
      std::ranges::equal_range(kParameters, function, {}, &BuiltInParameter::function);
  return {found.begin(), found.end()};
}

const Function* FindFunction(Oid oid) {
  if (IsExtensionMember(oid)) return FindExtensionFunction(oid);
  const auto oid_of = [](std::uint16_t row) { return kFunctions[row].oid; };
  const auto at = std::ranges::lower_bound(kByOid, oid, {}, oid_of);
  return at != std::end(kByOid) && oid_of(*at) == oid ? &kFunctions[*at] : nullptr;
}

}  // namespace coterie::sql
