#pragma once

#include <optional>
#include <string>
#include <vector>

#include "node/kind/appointed.h"

namespace coterie::door::admin {

/// A lost write to one of the records that Redis keys other than plain strings are stored as.
struct RedisChange {
  std::string key;
  /// For people, such as "field name = Ann". Empty: bookkeeping that another change implies.
  std::string text;
};

/// For each of `writes`; nullopt: it is a plain key and value. Pure.
std::vector<std::optional<RedisChange>> RedisChangesOf(const std::vector<node::LostWrite>& writes);

}  // namespace coterie::door::admin
