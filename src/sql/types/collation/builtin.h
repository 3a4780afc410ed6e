#pragma once

#include <span>
#include <string>
#include <string_view>

#include "sql/types/datum.h"

// The collations that every database has in pg_catalog.

namespace coterie::sql {

inline constexpr Oid kDefaultCollation = 100, kCCollation = 950, kPosixCollation = 951,
                     kUcsBasicCollation = 12340, kCUtf8Collation = 12341,
                     kFirstIcuCollation = 12342;

/// Releases before format version 11 accept these, and ignore them. 0 stands for the default.
constexpr bool IsLegacyCollation(Oid collation) {
  return collation == 0 || collation == kDefaultCollation || collation == kCCollation ||
         collation == kPosixCollation || collation == kUcsBasicCollation;
}

struct BuiltInCollation {
  Oid oid;
  std::string name;
  char provider;            ///< as pg_collation has it: 'd'efault, lib'c' or 'i'cu
  std::string_view locale;  ///< ICU's, or LC_COLLATE and LC_CTYPE
};

/// In the order of their OIDs. The list does not depend on the installed ICU.
std::span<const BuiltInCollation> BuiltInCollations();
/// Null: there is none.
const BuiltInCollation* FindBuiltInCollation(Oid oid);
const BuiltInCollation* FindBuiltInCollation(std::string_view name);

}  // namespace coterie::sql
