#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string_view>

#include "sql/types/datum.h"

namespace coterie::sql {

/// A set of privileges on a table [PG15 §5.7].
using Privileges = std::uint8_t;

namespace privilege {

inline constexpr Privileges kInsert = 1, kSelect = 2, kUpdate = 4, kDelete = 8, kTruncate = 16;
inline constexpr Privileges kChanges = kInsert | kUpdate | kDelete;
inline constexpr Privileges kAll = 127;
/// A sequence has kSelect, kUpdate and this.
inline constexpr Privileges kUsage = kInsert;

/// The bits that are granted for privileges on a sequence. Nodes before format version 11 allow
/// nextval by kUpdate, so both USAGE and UPDATE include it.
constexpr Privileges EncodeForSequence(Privileges held) {
  return static_cast<Privileges>((held & kSelect) | ((held & kUsage) != 0 ? kUpdate | kInsert : 0) |
                                 ((held & kUpdate) != 0 ? kUpdate | kDelete : 0));
}
/// The inverse. kUpdate alone is an older grant of UPDATE.
constexpr Privileges DecodeForSequence(Privileges bits) {
  const bool draws = (bits & kUpdate) != 0;
  const bool usage = draws && (bits & kInsert) != 0;
  const bool update = draws && (!usage || (bits & kDelete) != 0);
  return static_cast<Privileges>((bits & kSelect) | (usage ? kUsage : 0) | (update ? kUpdate : 0));
}

/// By bit: the letters of an ACL entry, and the words of GRANT.
inline constexpr std::string_view kLetters = "arwdDxt";
inline constexpr std::array<std::string_view, 7> kWords = {
    "insert", "select", "update", "delete", "truncate", "references", "trigger"};

/// 0: there is none of that name, which is in lower case.
constexpr Privileges Named(std::string_view word) {
  for (std::size_t bit = 0; bit < kWords.size(); ++bit) {
    if (kWords[bit] == word) return static_cast<Privileges>(1U << bit);
  }
  return 0;
}

}  // namespace privilege

/// The relations that a statement uses, and what its user needs on each. A table that it reads only
/// through a view needs nothing.
using TableUses = std::map<Oid, Privileges>;

}  // namespace coterie::sql
