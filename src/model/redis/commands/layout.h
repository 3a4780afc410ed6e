#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "model/redis/commands/stream_id.h"
#include "model/redis/types/object_type.h"

// How Redis objects lie in the kv store of a raft keyspace. A string is stored raw under its own
// key, so that etcd clients see it; everything else lies below one reserved prefix.
namespace coterie::redis::ordered {

/// A range of kv keys, `end` exclusive; "\0" stands for the end of the keyspace, as in etcd.
struct KeyRange {
  std::string begin;
  std::string end;
  friend bool operator==(const KeyRange&, const KeyRange&) = default;
};

/// Where the string `key` is. Those that kv could not take, the empty one and those that begin with
/// a zero byte, lie below the reserved prefix.
std::string StringRecord(std::string_view key);
/// The Redis key that StringRecord maps to `record`; nullopt if no key does.
std::optional<std::string> KeyOfString(std::string_view record);
/// What the strings with a key of their own span, and the others.
KeyRange PlainStrings();
KeyRange EscapedStrings();

/// Where the elements of a list are: each has a position, a number in whose order they come.
struct ListEnds {
  /// Between elements that were pushed one after the other; where there is room, all are at
  /// multiples of it.
  static constexpr std::uint64_t kStep = 4096;
  static constexpr std::uint64_t kMiddle = std::uint64_t{1} << 63;  ///< where a new list begins
  /// Positions are so far from both ends of what a number can be. Pushing a million elements a
  /// second to one end, for seventy years, reaches that.
  static constexpr std::uint64_t kEdge = std::uint64_t{1} << 40;

  std::uint64_t first = 0;   ///< position of the first element
  std::uint64_t last = 0;    ///< and of the last
  std::uint64_t uneven = 0;  ///< elements that are at no multiple of kStep
};

/// A collection's type and count.
std::string HeaderRecord(std::string_view key);
KeyRange Headers();
std::string KeyOfHeader(std::string_view record);
struct Header {
  ObjectType type = ObjectType::kNone;
  std::uint64_t count = 0;
  ListEnds list = {};               ///< of a list
  StreamState stream = {};          ///< of a stream, which may have no entries
  std::uint64_t fields_due_ms = 0;  ///< of a hash: no field expires before; 0: none ever does
};
std::string EncodeHeader(const Header& header);
/// nullopt: no EncodeHeader made it.
std::optional<Header> DecodeHeader(std::string_view value);

/// One element: a field of a hash (its value), a member of a set (empty) or of a sorted set
/// (score), a position of a list (its value), an entry of a stream (its fields and their values).
std::string ElementRecord(std::string_view key, std::string_view element);
KeyRange Elements(std::string_view key);
std::string_view ElementOf(std::string_view key, std::string_view record);
/// A position as an element's name.
std::string EncodePosition(std::uint64_t position);
std::uint64_t DecodePosition(std::string_view element);

/// A member of a sorted set, in order of score, then of bytes; no value.
std::string ScoreRecord(std::string_view key, double score, std::string_view member);
KeyRange Scores(std::string_view key);
/// From the first member with this score on, or behind the last one with it.
std::string ScoreBound(std::string_view key, double score, bool behind);
Scored ScoredOf(std::string_view key, std::string_view record);
std::string EncodeScore(double score);
double DecodeScore(std::string_view bytes);

/// What a stream has besides its entries, in the place of a sorted set's scores: its consumer
/// groups, each with its consumers and the entries that they have not acknowledged.
std::string GroupRecord(std::string_view key, std::string_view group);
KeyRange Groups(std::string_view key);
std::string GroupOf(std::string_view key, std::string_view record);
std::string ConsumerRecord(std::string_view key, std::string_view group, std::string_view consumer);
KeyRange Consumers(std::string_view key, std::string_view group);
std::string PendingRecord(std::string_view key, std::string_view group, StreamId id);
KeyRange Pending(std::string_view key, std::string_view group);

/// What a hash has there, of each field that expires: when it does (the value, as EncodePosition),
/// and the same in the order of those times (no value).
std::string DeadlineRecord(std::string_view key, std::string_view field);
std::string DueRecord(std::string_view key, std::uint64_t at_ms, std::string_view field);
/// Those from `from_ms` on.
KeyRange Dues(std::string_view key, std::uint64_t from_ms);
struct Due {
  std::uint64_t at_ms = 0;
  std::string_view field;  ///< of the record
};
Due DueOf(std::string_view key, std::string_view record);

/// The text of a script, by its SHA1 in hexadecimal digits.
std::string ScriptRecord(std::string_view sha1);
KeyRange Scripts();
/// The text of a library of functions, by its name.
std::string LibraryRecord(std::string_view name);
KeyRange Libraries();
/// Which library has a function, by its name in lower case, and what it says of it.
std::string FunctionRecord(std::string_view name);
KeyRange Functions();
/// A setting of the keyspace.
std::string SettingRecord(std::string_view name);
/// What FLUSHALL leaves alone, in order: no keys of users.
std::vector<KeyRange> KeptByFlush();

/// Marks a deleted collection whose elements are still stored. It exists only without a header.
std::string GarbageRecord(std::string_view key);
KeyRange Garbage();

/// When a key expires.
std::string ExpiryRecord(std::string_view key);
KeyRange Expiries();
std::string KeyOfExpiry(std::string_view record);
/// It holds for one state of the key only: an etcd client that puts a string anew does not know of
/// it.
struct Expiry {
  static constexpr std::int64_t kSameTransaction = 0;  ///< the put with the record's own revision
  static constexpr std::int64_t kCollection = -1;      ///< the collection, as long as it lives
  std::uint64_t at_ms = 0;                             ///< 0: only fields of it expire
  std::int64_t belongs_to = kSameTransaction;          ///< else: mod_revision of the string
  std::uint64_t fields_due_ms = 0;  ///< as in its Header: for who looks for what has expired
  /// From when on something of the key may be gone.
  std::int64_t due_ms() const {
    const bool fields = at_ms == 0 || (fields_due_ms != 0 && fields_due_ms < at_ms);
    return static_cast<std::int64_t>(fields ? fields_due_ms : at_ms);
  }
};
std::string EncodeExpiry(const Expiry& expiry);
/// nullopt: no EncodeExpiry made it.
std::optional<Expiry> DecodeExpiry(std::string_view value);

/// Everything with these first bytes.
KeyRange WithPrefix(std::string prefix);

}  // namespace coterie::redis::ordered
