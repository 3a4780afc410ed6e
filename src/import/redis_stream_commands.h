#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "model/redis/rdb/value.h"

namespace coterie::cli {

using EmitCommand = std::function<void(const std::vector<std::string_view>& words)>;

/// Emits small commands that create `stream` at `key`, which must not exist, with its groups and
/// pending entries. It is for streams that exceed the limits of one RESTORE. Consumers' idle times
/// start again at zero.
void EmitStreamCommands(const std::string& key, const redis::rdb::Stream& stream,
                        const EmitCommand& emit);

}  // namespace coterie::cli
