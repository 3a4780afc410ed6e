#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

// What whoever follows the changes of a raft keyspace asks of a replica, here or elsewhere, as the
// `operation` of a "TYPE" command's context.
namespace coterie::redis::ordered {

/// It is answered with Changes as one bulk string once a key has changed after `since`, or, with
/// none, after some seconds. 0: from now on, which is answered at once.
std::string EncodeFollows(std::int64_t since);
/// nullopt: it is another operation.
std::optional<std::int64_t> DecodeFollows(std::string_view operation);

struct Changes {
  std::int64_t revision = 0;  ///< all changes up to it are told
  bool lost = false;          ///< but for some, of keys that nobody knows any more
  struct Change {
    std::string key;
    std::int64_t revision = 0;
    friend bool operator==(const Change&, const Change&) = default;
  };
  std::vector<Change> keys;
};
std::string EncodeChanges(const Changes& changes);
/// nullopt: malformed.
std::optional<Changes> DecodeChanges(std::string_view bytes);

}  // namespace coterie::redis::ordered
