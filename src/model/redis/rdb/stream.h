#pragma once

#include "model/redis/rdb/input.h"
#include "model/redis/rdb/types.h"
#include "model/redis/rdb/value.h"

namespace coterie::redis::rdb {

/// What stands behind the type of a stream.
void ReadStream(Input& in, Type type, Stream& stream);

}  // namespace coterie::redis::rdb
