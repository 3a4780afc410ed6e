#pragma once

#include <string_view>

#include "model/redis/commands/objects.h"
#include "model/redis/rdb/value.h"

namespace coterie::redis::ordered {

/// What a key holds as Redis would write it. Requires: something, and ours.
rdb::Value ValueOf(Objects& objects, std::string_view key);
/// Puts it there. Requires: nothing is.
void PutValue(Objects& objects, std::string_view key, const rdb::Value& value);

}  // namespace coterie::redis::ordered
