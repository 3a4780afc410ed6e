#include <algorithm>
#include <utility>

#include "sql/catalog/hooks.h"
#include "sql/catalog/session_function.h"

namespace coterie::sql {

namespace {

std::vector<const SessionFunction*> SortedSessionFunctions(bool of_cluster) {
  std::vector<const SessionFunction*> all = Hooks<CatalogHooks>().list_session_functions();
  std::erase_if(all, [of_cluster](const SessionFunction* one) {
    return one->name.starts_with(kClusterFunctionPrefix) != of_cluster;
  });
  // The overloads of a name are in one list, and keep its order: the first one that fits is used.
  std::ranges::sort(all, {}, [](const SessionFunction* one) { return std::pair(one->name, one); });
  return all;
}

}  // namespace

std::span<const SessionFunction* const> AllSessionFunctions() {
  static const std::vector<const SessionFunction*> sorted = SortedSessionFunctions(false);
  return sorted;
}

std::span<const SessionFunction* const> AllClusterFunctions() {
  static const std::vector<const SessionFunction*> sorted = SortedSessionFunctions(true);
  return sorted;
}

std::span<const SessionFunction* const> SessionFunctionsNamed(std::string_view name) {
  const auto found =
      std::ranges::equal_range(AllSessionFunctions(), name, {}, &SessionFunction::name);
  return {found.begin(), found.end()};
}

}  // namespace coterie::sql
