#pragma once

#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sql/types/extensions/extension.h"

/// As COT_SQL, for a function that an ExtensionDefinition lists instead of facts.py.
#define COT_EXTENSION_FUNCTION(name) COT_SQL(name, "")

namespace coterie::sql {

/// Fills in an ExtensionDefinition. Members get their OIDs in the order of the calls, so a new one
/// must be added after all others (extensions_test.cc checks that).
class ExtensionBuilder {
 public:
  using Call = decltype(Function::call);
  /// The types of an extension have the OIDs below this offset in its block.
  static constexpr Oid kFirstFunctionOffset = 10;

  ExtensionBuilder(Oid block, ExtensionDefinition definition)
      : next_(block + kFirstFunctionOffset), definition_(std::move(definition)) {}

  /// With its array type. `array_name`: "_name"; `shown_array`: "name[]".
  void AddType(Type type, std::string_view array_name, std::string_view shown_array);

  struct IoNames {
    std::string_view input, output, receive, send;
  };
  template <Oid kType>
  void AddIoFunctions(const IoNames& names) {
    AddFunction(names.input, {type_oid::kCstring}, kType,
                [](Arguments a, Types, const CallContext& context) {
                  return FromText(kType, -1, a[0].text(), context.style);
                });
    AddOutputFunctions(kType, names);
  }

  /// An immutable, strict function. The result is valid until the next one is added.
  ExtensionFunction& AddFunction(std::string_view name, std::vector<Oid> arguments, Oid result,
                                 Call call);
  /// The same with operators that call it.
  ExtensionFunction& AddOperators(std::initializer_list<std::string_view> signs,
                                  std::string_view name, std::vector<Oid> arguments, Oid result,
                                  Call call);
  void AddAggregate(std::string_view name, Oid transition, Oid final_function = 0,
                    std::string_view initial = {});
  void AddCast(Oid source, Oid target, char context, Oid function = 0);

  ExtensionDefinition Finish() && { return std::move(definition_); }

 private:
  void AddOutputFunctions(Oid type, const IoNames& names);

  Oid next_;
  ExtensionDefinition definition_;
};

/// Compares two values of the type of the first argument: `Holds` is std::less<> or the like.
template <class Holds>
SqlResult<Datum> CompareByTypeOrder(Arguments a, Types types, const CallContext& /*context*/) {
  return Datum(Holds()(Compare(types[0], a[0], a[1]), 0));
}

/// hashtext of any bytes, or hashtextextended if there is a seed.
SqlResult<Datum> HashAsText(std::string bytes, Arguments seed, const CallContext& context);

}  // namespace coterie::sql
