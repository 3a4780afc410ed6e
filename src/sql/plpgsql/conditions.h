#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sql/error.h"

namespace coterie::sql::plpgsql {

/// The SQLSTATEs that a condition name stands for, at least one. Error: 42704.
SqlResult<std::vector<std::string>> StatesOf(std::string_view condition);
/// Whether it is five digits or capital letters.
bool IsSqlState(std::string_view text);

/// In a handler's list of SQLSTATEs: WHEN OTHERS.
inline constexpr std::string_view kOthers = "others";
/// Whether a handler for `states` catches `state`. One that ends in 000 stands for its class.
bool Catches(std::span<const std::string> states, std::string_view state);

}  // namespace coterie::sql::plpgsql
