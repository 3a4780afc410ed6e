#pragma once

#include <string_view>

#include "access/grant.h"
#include "base/status.h"

namespace coterie::door::admin {

/// The keys that {"prefix":P} names. Error kInvalidArgument.
Result<access::Range> KeysToRemove(std::string_view body);

}  // namespace coterie::door::admin
