#include "sql/plpgsql/conditions.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace coterie::sql::plpgsql {

namespace {

constexpr std::pair<std::string_view, std::string_view> kNamedConditions[] = {
#include "sql/plpgsql/conditions.inc"
};

}  // namespace

SqlResult<std::vector<std::string>> StatesOf(std::string_view condition) {
  std::vector<std::string> out;
  for (const auto& [name, state] : kNamedConditions) {
    if (name == condition) out.emplace_back(state);
  }
  if (!out.empty()) return out;
  return Refuse("42704", fmt::format("unrecognized exception condition \"{}\"", condition));
}

bool IsSqlState(std::string_view text) {
  return text.size() == 5 && std::ranges::all_of(text, [](char c) {
           return (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z');
         });
}

bool Catches(std::span<const std::string> states, std::string_view state) {
  return std::ranges::any_of(states, [state](std::string_view one) {
    if (one == kOthers) return state != "57014" && state != "P0004";
    return one == state || (one.ends_with("000") && state.starts_with(one.substr(0, 2)));
  });
}

}  // namespace coterie::sql::plpgsql
