#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace coterie::redis {

/// What a key holds. The numbers are stored, in the headers of `ordered/layout.h`.
enum class ObjectType : std::uint8_t {
  kNone = 0,
  kString = 1,
  kHash = 2,
  kSet = 3,
  kSortedSet = 4,
  kList = 5,
  kStream = 6,
  kArray = 7,
  kForeign = 255,  ///< something that is not ours is where a header belongs
};
/// "none", "string", "hash", "set", "zset", "list", "stream", "array", "foreign".
std::string_view ToText(ObjectType type);

/// A member of a sorted set.
struct Scored {
  std::string member;
  double score = 0;
};

}  // namespace coterie::redis
