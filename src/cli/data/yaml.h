#pragma once

#include <string_view>

#include "base/status.h"
#include "client/json.h"

namespace coterie::cli {

/// One YAML 1.2 document, read by the core schema, as JSON. Numbers keep all their digits.
/// Errors: kInvalidArgument, with the line: for what JSON cannot hold (.inf, keys that are
/// collections, other tags), duplicate keys, merge keys, and over 100,000 values, 64 levels or
/// 16 MiB with aliases expanded.
Result<Json> ParseYaml(std::string_view text);

}  // namespace coterie::cli
