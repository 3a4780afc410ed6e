#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "model/redis/commands/layout.h"

// Where the records of layout.h lie in a keyspace that is partitioned by range. There all that
// belongs to one key is together, so that a command on it is mostly about one shard:
//
//   key                 its string, raw, as `coterie kv` shows it
//   key 00 01 01        its header
//   key 00 01 02        its expiry
//   key 00 01 e ...     its elements
//   key 00 01 s ...     its scores, or consumer groups
//
// A zero byte of the key itself is written 00 FF. In front of keys that are empty, or begin with a
// byte up to 02, is one more 02: SQL's tables are behind 01, and scripts and functions behind 00.
namespace coterie::redis::ordered {

/// The first place of a user's key; all before it are of others.
inline constexpr std::string_view kFirstPlace = "\2";

/// Where the string `key` is. In the order of keys, and before all else that the key has.
std::string PlaceOfKey(std::string_view key);
/// What the key is, without its elements: its string, header and expiry.
KeyRange PlacesOfHead(std::string_view key);
/// Behind all that the key has.
std::string BehindKey(std::string_view key);

/// Where one record is.
std::string PlaceOf(std::string_view record);
/// Records that lie together, in their own order: elements of one key, say. What all of them begin
/// with, and where.
struct Section {
  std::string records;
  std::string places;
  std::string PlaceOf(std::string_view record) const;
  std::string RecordAt(std::string_view place) const;
};
/// That of an element, a score, a script; nullopt: what a key is lies between others.
std::optional<Section> SectionOf(std::string_view record);

/// What is at a place: a user's key, and the record if that says what the key is.
struct Placed {
  std::string key;
  std::string record;  ///< "": an element or its like
};
/// nullopt: no command put it there.
std::optional<Placed> PlacedAt(std::string_view place);

}  // namespace coterie::redis::ordered
