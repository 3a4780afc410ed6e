#include "sql/types/extensions/builder.h"

#include "base/assert.h"
#include "sql/types/names.h"

namespace coterie::sql {

void ExtensionBuilder::AddType(Type type, std::string_view array_name,
                               std::string_view shown_array) {
  type.sql_name = type.name;
  type.length = -1;
  type.array = type.oid + 1;
  Type array = type;
  array.oid = type.array;
  array.name = array_name;
  array.sql_name = shown_array;
  array.category = 'A';
  array.element = type.oid;
  array.array = 0;
  definition_.types.insert(definition_.types.end(), {type, array});
}

void ExtensionBuilder::AddOutputFunctions(Oid type, const IoNames& names) {
  AddFunction(names.output, {type}, type_oid::kCstring,
              [](Arguments a, Types types, const CallContext& context) -> SqlResult<Datum> {
                return Datum(ToText(types[0], a[0], context.style));
              });
  AddFunction(names.receive, {type_oid::kInternal}, type,
              [](Arguments, Types, const CallContext&) -> SqlResult<Datum> {
                return Refuse(state::kNotSupported, "cannot accept a value of type internal");
              });
  AddFunction(names.send, {type}, type_oid::kBytea,
              [](Arguments a, Types types, const CallContext&) -> SqlResult<Datum> {
                return Datum(ToBinary(types[0], a[0]));
              });
}

ExtensionFunction& ExtensionBuilder::AddFunction(std::string_view name, std::vector<Oid> arguments,
                                                 Oid result, Call call) {
  return definition_.functions.emplace_back(ExtensionFunction{.oid = next_++,
                                                              .name = name,
                                                              .arguments = std::move(arguments),
                                                              .result = result,
                                                              .call = call});
}

ExtensionFunction& ExtensionBuilder::AddOperators(std::initializer_list<std::string_view> signs,
                                                  std::string_view name, std::vector<Oid> arguments,
                                                  Oid result, Call call) {
  ExtensionFunction& function = AddFunction(name, std::move(arguments), result, call);
  for (const std::string_view sign : signs)
    definition_.operators.push_back({.oid = next_++, .name = sign, .function = function.oid});
  return function;
}

void ExtensionBuilder::AddAggregate(std::string_view name, Oid transition, Oid final_function,
                                    std::string_view initial) {
  definition_.aggregates.push_back({.oid = next_++,
                                    .name = name,
                                    .transition = transition,
                                    .final_function = final_function,
                                    .initial = initial});
}

void ExtensionBuilder::AddCast(Oid source, Oid target, char context, Oid function) {
  definition_.casts.push_back({.oid = next_++,
                               .source = source,
                               .target = target,
                               .context = context,
                               .function = function});
}

SqlResult<Datum> HashAsText(std::string bytes, Arguments seed, const CallContext& context) {
  constexpr Oid kHashText = 400, kHashTextExtended = 448;
  const Function* const hash = FindFunction(seed.empty() ? kHashText : kHashTextExtended);
  COT_ASSERT(hash != nullptr);
  Row arguments = {Datum(std::move(bytes))};
  arguments.insert(arguments.end(), seed.begin(), seed.end());
  return hash->call(arguments, hash->arguments, context);
}

}  // namespace coterie::sql
