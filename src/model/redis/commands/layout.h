#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "model/redis/commands/stream_id.h"
#include "model/redis/keys/key_record.h"
#include "model/redis/types/object_type.h"

// How Redis objects lie in records. In the shared layout a string is stored raw under its own key,
// so that etcd clients see it, and a key's header and expiry are records of their own. In the Redis
// model one key record (`key_record.h`) replaces those three. Elements lie alike in both.
namespace coterie::redis::ordered {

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
  bool long_values = false;         ///< a value may be stored in chunks
  bool long_names = false;          ///< a name may be stored in chunks
};
/// Log2 of the size of a string's chunks in the shared layout.
inline constexpr std::uint8_t kSharedChunkShift = 18;
std::string EncodeHeader(const Header& header);
/// nullopt: no EncodeHeader made it.
std::optional<Header> DecodeHeader(std::string_view value);

/// A value is stored in chunks if its element is larger than this.
inline constexpr std::size_t kLongElementBytes = 1u << 20;
/// The three records of a field that expires must fit in a transaction that is not a large one.
inline constexpr std::size_t kLongNameBytes = 256u << 10;
/// Whether records have only the name's first kLongNameBytes, followed by its SHA-256. Also true of
/// that stored form. Collections of the shared layout may hold longer names whole.
inline bool IsLongName(const Identity& owner, std::string_view name) {
  return name.size() > kLongNameBytes && owner.generated();
}
/// Chunks are named by these prefixes and an EncodePosition. `stored` is what ElementOf returns.
/// Value chunks lie in Scores(owner), behind the byte 'v'. Names of one length up to 16 keep their
/// order there.
std::string ValueChunksPrefix(const Identity& owner, std::string_view stored);
std::string NameChunksPrefix(const Identity& owner, std::string_view stored);
/// All records of an identity.
std::vector<KeyRange> OwnedRanges(const Identity& owner);

/// One element: a field of a hash (its value), a member of a set (empty) or of a sorted set
/// (score), a position of a list (its value), an entry of a stream (its fields and their values).
std::string ElementRecord(const Identity& owner, std::string_view element);
KeyRange Elements(const Identity& owner);
std::string_view ElementOf(const Identity& owner, std::string_view record);
/// A position as an element's name.
std::string EncodePosition(std::uint64_t position);
std::uint64_t DecodePosition(std::string_view element);

/// A member of a sorted set, in order of score, then of bytes; no value.
std::string ScoreRecord(const Identity& owner, double score, std::string_view member);
KeyRange Scores(const Identity& owner);
/// From the first member with this score on, or behind the last one with it.
std::string ScoreBound(const Identity& owner, double score, bool behind);
Scored ScoredOf(const Identity& owner, std::string_view record);
std::string EncodeScore(double score);
double DecodeScore(std::string_view bytes);

/// What a stream has besides its entries, in the place of a sorted set's scores: its consumer
/// groups, each with its consumers and the entries that they have not acknowledged.
std::string GroupRecord(const Identity& owner, std::string_view group);
KeyRange Groups(const Identity& owner);
std::string GroupOf(const Identity& owner, std::string_view record);
std::string ConsumerRecord(const Identity& owner, std::string_view group,
                           std::string_view consumer);
KeyRange Consumers(const Identity& owner, std::string_view group);
std::string PendingRecord(const Identity& owner, std::string_view group, StreamId id);
KeyRange Pending(const Identity& owner, std::string_view group);

/// What a hash has there, of each field that expires: when it does (the value, as EncodePosition),
/// and the same in the order of those times (no value).
std::string DeadlineRecord(const Identity& owner, std::string_view field);
std::string DueRecord(const Identity& owner, std::uint64_t at_ms, std::string_view field);
/// Those from `from_ms` on.
KeyRange Dues(const Identity& owner, std::uint64_t from_ms);
struct Due {
  std::uint64_t at_ms = 0;
  std::string_view field;  ///< of the record
};
Due DueOf(const Identity& owner, std::string_view record);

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

/// In the shared layout, marks a deleted collection whose elements are still stored. It exists only
/// without a header.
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

}  // namespace coterie::redis::ordered
