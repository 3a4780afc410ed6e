#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sql/types/extensions/builder.h"

// hstore [PG15 §F.18]. A value is held as its binary wire form: the number of pairs, and then each
// key and value after its length, which is -1 for NULL. Keys are unique, and sorted by their length
// and then their bytes.

namespace coterie::sql {

struct Json;

/// fetchval(hstore, text), which a subscript calls.
inline constexpr Oid kHstoreValueOfKey = kHstoreOids + ExtensionBuilder::kFirstFunctionOffset;

struct HstorePair {
  std::string_view key;
  std::optional<std::string_view> value;

  friend bool operator==(const HstorePair&, const HstorePair&) = default;
};
using HstorePairs = std::vector<HstorePair>;

/// Views of `hstore`, in its order.
HstorePairs PairsOfHstore(std::string_view hstore);
/// Null: it lacks the key. Requires: `pairs` are those of an hstore.
const HstorePair* FindHstoreKey(const HstorePairs& pairs, std::string_view key);
/// Of pairs in any order. Of those with the same key the first counts.
std::string HstoreOfPairs(const HstorePairs& pairs);
/// The same as a function's result. Error: 54000.
SqlResult<Datum> HstoreResult(const HstorePairs& pairs, const CallContext& context);

/// A JSON object. `loose`: "t", "f" and numbers lose their quotes.
std::string HstoreToJson(std::string_view hstore, bool loose);
/// The reverse, for an object of strings and nulls.
std::string HstoreOfJson(const Json& object);
/// `hstore[key] := value`. Both may be NULL. Error: 54000.
SqlResult<Datum> WithHstoreValue(const Datum& hstore, std::string_view key, const Datum& value,
                                 const CallContext& context);

}  // namespace coterie::sql
