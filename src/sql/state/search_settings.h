#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "sql/error.h"

namespace coterie::sql {

class Settings;
struct SearchSettings;

/// Whether it is default_text_search_config or a threshold of pg_trgm. `name` is in lower case.
bool IsSearchSetting(std::string_view name);
/// The value of such a setting as SHOW gives it. Error: 22023.
SqlResult<std::string> NormalSearchSetting(std::string_view name, std::string_view value);

/// For CallContext::search. Null, without an allocation, if all have their defaults.
std::shared_ptr<const SearchSettings> ReadSearchSettings(const Settings& settings);

}  // namespace coterie::sql
