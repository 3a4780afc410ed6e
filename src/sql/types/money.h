#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "sql/types/error.h"

namespace coterie::sql {

// Amounts in cents, written as the locales C and en_US both do: "-$1,234.50".

/// Errors: 22P02, 22003.
SqlResult<std::int64_t> MoneyFromText(std::string_view text);
std::string MoneyToText(std::int64_t cents);

}  // namespace coterie::sql
