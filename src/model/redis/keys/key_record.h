#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

// The records of a key in the Redis model. The store and the commands share them.
namespace coterie::redis::ordered {

/// The prefix of every record that is not named by a key alone.
inline constexpr std::string_view kReservedPrefix("\0redis/", 7);

/// In the shared layout and in feeds, a collection's header is named by this and its key.
inline constexpr std::string_view kHeaderPrefix("\0redis/h/", 9);
// Flags in the type byte of a header.
inline constexpr unsigned kLongValuesFlag = 0x80;
inline constexpr unsigned kLongNamesFlag = 0x40;

/// A range of kv keys, `end` exclusive; "\0" stands for the end of the keyspace, as in etcd.
struct KeyRange {
  std::string begin;
  std::string end;
  friend bool operator==(const KeyRange&, const KeyRange&) = default;
};
/// Everything with these first bytes.
KeyRange WithPrefix(std::string prefix);

/// The name of the key record of `key`, or in the shared layout of its string. The empty key and
/// keys that begin with a zero byte lie below the reserved prefix. Names sort like their keys.
std::string StringRecord(std::string_view key);
/// Whether that name is the key itself.
inline bool IsPlainKey(std::string_view key) { return !key.empty() && key.front() != '\0'; }
/// The Redis key that StringRecord maps to `record`; nullopt if no key does.
std::optional<std::string> KeyOfString(std::string_view record);
/// The records that are named by their key alone, and the others.
KeyRange PlainStrings();
KeyRange EscapedStrings();

/// Names the owner of elements or chunks. No identity is a prefix of another.
class Identity {
 public:
  Identity() = default;
  /// Of a collection in the shared layout, and of one that was converted from it.
  static Identity OfName(std::string_view key);
  /// Differs from every OfName. `unique` must differ among those that are created at `revision`.
  static Identity Generate(std::int64_t revision, std::uint64_t unique);
  /// nullopt: `bytes` is not what bytes() returns of any identity.
  static std::optional<Identity> Parse(std::string_view bytes);

  bool empty() const { return bytes_.empty(); }
  bool generated() const { return !empty() && bytes_.front() != '\0'; }
  const std::string& bytes() const { return bytes_; }
  friend bool operator==(const Identity&, const Identity&) = default;

 private:
  explicit Identity(std::string bytes) : bytes_(std::move(bytes)) {}
  std::string bytes_;
};

/// The prefix of the records of `owner` in one section. `more` bytes are reserved behind it.
std::string OwnedPrefix(char section, const Identity& owner, std::size_t more = 0);
/// The length of that prefix.
std::size_t OwnedPrefixBytes(const Identity& owner);

/// Where the elements of a collection are. `pack.h` describes packs.
enum class Packing : std::uint8_t {
  kNone,    ///< each in a record of its own
  kInline,  ///< in one pack, in the key record
  kChunks,  ///< of a list or stream: each of its element records is a pack
};

/// The value of a key's record. Views point into the encoded bytes.
struct KeyRecord {
  static constexpr std::uint8_t kString = 1;    ///< ObjectType::kString
  static constexpr std::uint8_t kForeign = 15;  ///< converted from an unreadable header

  std::uint8_t type = kString;      ///< an ObjectType, or kForeign
  std::uint64_t expires_at_ms = 0;  ///< 0: never
  std::uint64_t fields_due_ms = 0;  ///< of a hash: no field expires before; 0: none ever does
  std::string_view identity = {};   ///< Identity::bytes; empty only for a string without chunks
  std::uint8_t chunk_shift = 0;     ///< of a string in chunks: log2 of their size; else 0
  std::uint64_t chunked_bytes = 0;  ///< the length of such a string
  std::string_view body = {};       ///< a string without chunks, or a collection's header
  Packing packing = Packing::kNone;
  /// Encoded last. kInline: the elements. kChunks: the names of the first and the last chunk.
  std::string_view pack = {};

  bool is_string() const { return type == kString; }
  /// The deadline under which the key is in the index; 0: it is not there.
  std::uint64_t due_ms() const { return EarlierDeadline(expires_at_ms, fields_due_ms); }
  /// 0 stands for never.
  static std::uint64_t EarlierDeadline(std::uint64_t a, std::uint64_t b) {
    return a == 0 || (b != 0 && b < a) ? b : a;
  }
};
/// `EncodeKeyRecord({.body = value})` is a valid record for a string of any length.
std::string EncodeKeyRecord(const KeyRecord& record);
/// nullopt: EncodeKeyRecord did not produce it. Does not allocate.
std::optional<KeyRecord> DecodeKeyRecord(std::string_view value);

/// A chunk of a string. What a chunk lacks of its size, also if it is absent, reads as zeros.
std::string ChunkRecord(const Identity& owner, std::uint64_t index);
/// The whole value of a string. `read` returns the value of a record, or "" if it is absent.
std::string AssembleString(const KeyRecord& record,
                           const std::function<std::string(const std::string&)>& read);

/// The deadline index has one record for each key record with a due_ms(). Its value is the key's
/// expires_at_ms, in 8 bytes with the most significant first.
std::string DeadlineIndexRecord(std::uint64_t due_ms, std::string_view key);
KeyRange DeadlineIndex();
struct IndexedDeadline {
  std::uint64_t due_ms = 0;
  std::string_view key;  ///< points into the record's name
};
std::optional<IndexedDeadline> ParseDeadlineIndexRecord(std::string_view record);

/// An empty record that marks an identity whose key is gone, and whose records are still stored.
std::string DroppedRecord(const Identity& owner);
KeyRange DroppedIdentities();
std::optional<Identity> ParseDroppedRecord(std::string_view record);

/// The other changes that go with deleting or overwriting the record `old` of `key`.
struct KeyCleanup {
  std::optional<std::string> erase;      ///< its record in the deadline index
  std::optional<std::string> put_empty;  ///< its DroppedRecord
};
KeyCleanup CleanupOf(std::string_view key, const KeyRecord& old);

/// Which keys of a store of the Redis model have key records. The others are still in the shared
/// layout, as all are while LayoutRecord is absent. FLUSHDB keeps that record.
struct KeyLayout {
  bool complete = false;
  std::string next = {};  ///< the least key that is not converted yet

  bool HasKeyRecord(std::string_view key) const { return complete || key < next; }
};
const std::string& LayoutRecord();
std::string EncodeKeyLayout(const KeyLayout& layout);
/// nullopt: EncodeKeyLayout did not produce it.
std::optional<KeyLayout> DecodeKeyLayout(std::string_view value);

}  // namespace coterie::redis::ordered
