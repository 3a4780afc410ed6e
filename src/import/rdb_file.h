#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "model/redis/rdb/value.h"

namespace coterie::cli {

/// One thing that a Redis file holds [RDB versions 6 to 14, 80 and 81].
struct RdbRecord {
  std::uint64_t database = 0;
  std::string key;
  redis::rdb::Value value;
  std::uint64_t expires_at_ms = 0;  ///< 0: never
  std::string library;              ///< the text of a library of functions; "": it is a key
};

enum class RdbStep : std::uint8_t {
  kRecord,
  kMore,         ///< it ends behind what was given, or is damaged
  kEnd,          ///< there are no more; the file's checksum follows
  kUnsupported,  ///< of a module, or of a newer Redis
};

/// Takes the next record from `bytes` at `at`, which goes behind it. `database` is the one that was
/// selected last. Total on any input. Bytes before `at` may have changed.
RdbStep TakeRecord(std::string& bytes, std::size_t& at, std::uint64_t& database, RdbRecord& record,
                   redis::rdb::Dialect dialect = redis::rdb::Dialect::kRedis);

/// "REDIS0009" or "VALKEY080".
inline constexpr std::size_t kRdbHeadBytes = 9;
inline constexpr std::size_t kRdbSumBytes = 8;
/// The version; 0: it is no such file, or a newer one.
int RdbVersionOf(std::string_view head);

}  // namespace coterie::cli
