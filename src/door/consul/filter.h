#pragma once

#include <functional>
#include <string>
#include <string_view>
#include "base/status.h"

namespace coterie::door::consul {

/// Whether one JSON object satisfies an expression. Error kInvalidArgument: the expression selects
/// a field that such objects do not have.
using Filter = std::function<Result<bool>(const std::string& json)>;

/// Parses the value of a `filter` parameter, such as `"v2" in Service.Tags and Node.Node != n1`.
/// Error kInvalidArgument.
Result<Filter> ParseFilter(std::string_view text);

}  // namespace coterie::door::consul
