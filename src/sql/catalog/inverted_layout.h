#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "coterie/sql.pb.h"
#include "sql/types/inverted/key_scheme.h"

// An index of any method but btree is an inverted index. It has one entry for each part, key and
// row: the storage's key, the part's number, the key and the row's key. The entries of one key, its
// posting list, are thus ordered by their rows' keys. An entry's value is an EncodeEntry without
// values.

namespace coterie::sql {

/// A longer key is stored as so many of its first bytes and a hash, and its rows are rechecked.
inline constexpr std::size_t kInvertedKeyBytesMax = 200;

inline bool IsInverted(const catalog::Index& index) { return index.method() != 0; }
/// Null: the part has no entries. Requires: its index IsInverted.
const KeyScheme* KeySchemeOf(const catalog::IndexPart& part);

/// The key as it is stored.
std::string ShortenedKey(std::string key);
/// A query over keys as it applies to stored keys, which begin with the number of their part.
KeyQuery StoredKeyQuery(KeyQuery query, std::size_t part);
/// What the entries of a key of a StoredKeyQuery begin with. It also bounds a span of such keys.
std::string PostingPrefix(const catalog::Index& index, std::string_view stored_key);

/// What the keys of an EXCLUDE constraint's entries begin with, behind those of all parts.
std::string ExclusionEntriesPrefix(const catalog::Index& index);
/// The same for the value records of any index (run/index/value_records.h). In a B-tree they follow
/// all entries.
std::string ValueRecordsPrefix(const catalog::Index& index);

}  // namespace coterie::sql
