#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "model/files/conditions.h"
#include "model/files/rows.h"

// What a bucket's policy and lifecycle rules say about a request or an object.
namespace coterie::files {

/// '*' in the pattern stands for any bytes, and '?' for one.
bool MatchesWildcard(std::string_view pattern, std::string_view text);

/// Whether the policy allows or denies `action`, such as "GetObject"; nullopt: it says neither.
/// `key` "": the bucket itself.
std::optional<bool> PolicyAllows(const Bucket& bucket, const PolicySubject& subject,
                                 std::string_view action, std::string_view key);
/// Whether a statement that denies something to the user could apply to a key with this prefix.
bool PolicyMayDenyBelow(const Bucket& bucket, const PolicySubject& subject,
                        std::string_view prefix);

/// Where a version stands among those of its key.
struct VersionRank {
  std::uint32_t newer = 0;        ///< 0: it is the current one
  std::uint64_t replaced_ms = 0;  ///< when the next newer one was written
  bool oldest = false;
};
bool IsExpired(const Bucket& bucket, std::string_view key, const Object& object,
               const VersionRank& rank, std::uint64_t now_ms);
bool IsAbandoned(const Bucket& bucket, std::string_view key, const Object& upload,
                 std::uint64_t now_ms);

}  // namespace coterie::files
