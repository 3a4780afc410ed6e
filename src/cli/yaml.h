#pragma once

#include <string_view>

#include "base/status.h"
#include "cli/json.h"

namespace coterie::cli {

/// One document of YAML as the JSON that it says. What is not quoted, and is a number, true, false
/// or null in JSON, is that; so is `~`, and nothing. All else is a text. Errors: kInvalidArgument,
/// with the line; also over 100,000 values or 64 levels, aliases counted as what they mean.
Result<Json> ParseYaml(std::string_view text);

}  // namespace coterie::cli
