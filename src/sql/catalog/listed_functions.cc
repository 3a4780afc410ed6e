#include "sql/catalog/listed_functions.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <vector>

#include "sql/catalog/session_function.h"
#include "sql/types/type_io.h"

namespace coterie::sql {

namespace {

/// `function` is an element of AllSessionFunctions.
Oid OidOfListedElement(const SessionFunction* const& function) {
  return OidOfSessionFunction(static_cast<std::size_t>(&function - AllSessionFunctions().data()));
}

}  // namespace

Oid FindListedFunction(std::string_view name, std::span<const Oid> arguments) {
  const auto fits = [](Oid given, Oid declared) { return declared == 0 || declared == given; };
  for (const SessionFunction* const& one : SessionFunctionsNamed(name)) {
    const std::span declared = one->arguments;
    if (arguments.size() <= declared.size() &&
        arguments.size() + one->defaults >= declared.size() &&
        std::ranges::equal(arguments, declared.first(arguments.size()), fits)) {
      return OidOfListedElement(one);
    }
  }
  // An input function may also take the type and its modifier.
  constexpr Oid kFurther[] = {type_oid::kOid, type_oid::kInt4};
  if (arguments.empty() || arguments.size() > 1 + std::size(kFurther) ||
      !std::ranges::equal(arguments.subspan(1), std::span(kFurther).first(arguments.size() - 1))) {
    return 0;
  }
  for (const IoFunction& one : AllIoFunctions()) {
    if (one.name == name && one.argument == arguments[0]) return one.oid;
  }
  return 0;
}

SqlResult<Oid> FindListedFunction(std::string_view name) {
  const auto found = SessionFunctionsNamed(name);
  if (found.size() > 1)
    return Refuse("42725", fmt::format("more than one function named \"{}\"", name));
  return found.empty() ? 0 : OidOfListedElement(found.front());
}

std::string NameOfListedFunction(Oid function, bool with_arguments) {
  const auto all = AllSessionFunctions();
  if (function < OidOfSessionFunction(0) || function >= OidOfSessionFunction(all.size())) return {};
  const SessionFunction& one = *all[function - OidOfSessionFunction(0)];
  if (!with_arguments) return std::string(one.name);
  std::vector<std::string> types;
  types.reserve(one.arguments.size());
  for (const Oid type : one.arguments)
    types.push_back(FormatType(type == 0 ? type_oid::kAny : type, -1));
  return fmt::format("{}({})", one.name, fmt::join(types, ","));
}

}  // namespace coterie::sql
