#pragma once

#include <string>
#include <string_view>

#include "base/log.h"

namespace coterie::cli {

/// A line of a node's log as one JSON object: time, level, room, message, node, version. `date` is
/// as the text format has it, `node` the node's name.
std::string JsonLogLine(std::string_view date, LogLevel level, std::string_view room,
                        std::string_view message, std::string_view node);

}  // namespace coterie::cli
