#pragma once

#include <string>
#include <string_view>

#include "base/status.h"

namespace coterie::redis {

/// The refusal of a command, an option or a value that older nodes could not run or read, while
/// Feature::kRedis8 is not active.
inline Error NeedsRedis8(std::string_view what) {
  return {ErrorCode::kUnimplemented, Outcome::kNotApplied,
          std::string(what) + " needs format version 11; upgrade all nodes first"};
}

}  // namespace coterie::redis
