#include <algorithm>
#include <utility>

#include "sql/catalog/hooks.h"
#include "sql/catalog/session_function.h"

namespace coterie::sql {

std::span<const SessionFunction* const> AllSessionFunctions() {
  static const std::vector<const SessionFunction*> sorted = [] {
    std::vector<const SessionFunction*> all = Hooks<CatalogHooks>().list_session_functions();
    // The overloads of a name are in one list, and keep its order: the first one that fits is used.
    std::ranges::sort(all, {},
                      [](const SessionFunction* one) { return std::pair(one->name, one); });
    return all;
  }();
  return sorted;
}

std::span<const SessionFunction* const> SessionFunctionsNamed(std::string_view name) {
  const auto found =
      std::ranges::equal_range(AllSessionFunctions(), name, {}, &SessionFunction::name);
  return {found.begin(), found.end()};
}

}  // namespace coterie::sql
