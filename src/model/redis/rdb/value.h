#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

// Values as Redis writes them into its files and answers them to DUMP [RDB version 14].
namespace coterie::redis::rdb {

struct StreamId {
  std::uint64_t ms = 0, sequence = 0;
  friend auto operator<=>(const StreamId&, const StreamId&) = default;
};

struct Stream {
  struct Entry {
    StreamId id;
    std::vector<std::string> words;  ///< its fields and their values in turn
  };
  struct Pending {
    StreamId id;
    std::int64_t delivered_ms = 0;
    std::uint64_t deliveries = 0;
  };
  struct Consumer {
    std::string name;
    std::int64_t seen_ms = 0;
    std::vector<Pending> pending;  ///< by id
    /// When it was last given an entry; -1: never. nullopt: not recorded, as before Redis 7.2.
    std::optional<std::int64_t> active_ms = std::nullopt;
  };
  struct Group {
    std::string name;
    StreamId last;
    std::int64_t read = -1;  ///< -1: not known
    std::vector<Consumer> consumers;
    std::vector<Pending> released = {};  ///< by XNACK, in that order: they have no consumer
  };
  /// What XADD IDMP remembers to detect retries.
  struct Idempotence {
    static constexpr std::uint64_t kSecondsMax = 86'400, kSizeMax = 10'000;
    struct Producer {
      std::string name;
      std::vector<std::pair<std::string, StreamId>> added;  ///< by idempotent ID, oldest first
    };
    struct Summary {
      std::uint64_t seconds = 100;  ///< for which an ID is remembered
      std::uint64_t size = 100;     ///< IDs of one producer that are remembered
      std::uint64_t added = 0, duplicates = 0;
      friend bool operator==(const Summary&, const Summary&) = default;
    };
    Summary summary;
    std::vector<Producer> producers;
  };
  std::vector<Entry> entries;  ///< by id
  StreamId last, first, deleted;
  std::uint64_t added = 0;
  std::vector<Group> groups;
  Idempotence idempotence = {};

  /// Whether it has anything that only Redis 8 stores.
  bool NeedsRedis8() const;
};

/// A sparse array of Redis 8.8.
struct Array {
  std::vector<std::pair<std::uint64_t, std::string>> elements;  ///< by index, below 2^64 - 1
  std::uint64_t next = 0;                                       ///< where ARINSERT continues
};

struct Value {
  enum class Type : std::uint8_t { kString, kList, kSet, kHash, kSortedSet, kStream, kArray };
  Type type = Type::kString;
  std::string string;
  std::vector<std::string> elements;  ///< of a list or a set; of a hash: fields and values in turn
  /// Of a hash: when each field expires, in ms since the epoch, 0: never. Empty: none does.
  std::vector<std::uint64_t> deadlines;
  std::vector<std::pair<std::string, double>> scored;
  Stream stream;
  Array array = {};
};

/// What decoding makes of a few bytes that were compressed is bounded by this.
inline constexpr std::size_t kValueBytesMax = std::size_t{64} << 20;

/// The latest time at which a field may expire.
inline constexpr std::uint64_t kDeadlineMax = (std::uint64_t{1} << 46) - 1;

/// Type and value.
std::string Encode(const Value& value);
/// Valkey 9 numbers its versions from 80, and gives types from 22 on other meanings than Redis.
enum class Dialect : std::uint8_t { kRedis, kValkey };
/// nullopt: this RDB version cannot be read.
std::optional<Dialect> DialectOfVersion(std::uint64_t version);
/// Whether Decode reads values that start with this byte.
bool IsKnownType(std::uint8_t type, Dialect dialect);
/// Takes type and value from the front of `in`, as Redis 2.6 to 8.8 or Valkey wrote them.
/// nullopt: they are damaged, or of a module; `in` is in an unspecified state then.
std::optional<Value> Decode(std::string_view& in, Dialect dialect = Dialect::kRedis,
                            std::size_t bytes_max = kValueBytesMax);

/// Adds version and checksum.
std::string Seal(std::string value);
/// What they were added to; nullopt: it is damaged, or of a newer version.
std::optional<std::string_view> Open(std::string_view sealed, Dialect* dialect = nullptr);

/// CRC-64 with Jones' polynomial, least significant bits first.
std::uint64_t Crc64(std::string_view bytes, std::uint64_t seed = 0);

}  // namespace coterie::redis::rdb
