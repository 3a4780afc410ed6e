#pragma once

// An exact check of Redis clients that share keys, although many of their outcomes are unknown.
//
// Every change of an object also appends its ID to a journal, atomically. At the end of a round,
// the journal thus says which changes have committed, and in which order. Replaying them gives
// every state that a client may have seen. A round with a FLUSHDB has no other changes and no
// journal.

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "runtime/world.h"
#include "verify/protocols/redis_client.h"

namespace coterie::sim {

struct RedisCall {
  enum class Kind : std::uint8_t {
    kChange,    ///< appends `id` to the journal, and runs `change` unless that is empty
    kFlush,     ///< FLUSHDB
    kRead,      ///< reads the object `key`
    kMark,      ///< creates the key `id`, which nothing but FLUSHDB deletes
    kReadMark,  ///< reads such a `key`
  };
  enum class End : std::uint8_t { kUnknown, kRefused, kAnswered };

  Kind kind = Kind::kRead;
  std::string id;
  std::string key;
  verify::RedisCommand change;
  std::size_t pipeline = 0;
  bool eventual = false;  ///< it may see an old state, but only a committed one
  Instant began{};
  Instant ended{};
  End end = End::kUnknown;
  std::size_t journal_length = 0;   ///< after an answered kChange
  std::optional<std::string> seen;  ///< the concatenated items of `key`; of a set or hash, sorted
};

class RedisHistory {
 public:
  struct Round {
    std::vector<RedisCall> calls;        ///< in the order of sending, which is that of their IDs
    std::vector<std::string> committed;  ///< IDs: the journal, or a FLUSHDB that has happened
    std::set<std::string> marks;         ///< that exist in the end
  };

  /// Applies the round. Returns "", or the first reply that its committed changes do not explain.
  std::string Check(const Round& round);

  /// After the last round, in the form of `RedisCall::seen`.
  std::string Contents(const std::string& key) const;
  std::size_t keys() const { return objects_.size(); }

 private:
  void Apply(const verify::RedisCommand& change);
  std::string CheckOrder(const Round& round, std::size_t first) const;
  /// The first position, from `floor` on, at which the call's key held what it saw.
  std::optional<std::size_t> PositionOfRead(const RedisCall& call, std::size_t floor) const;

  std::map<std::string, std::vector<std::string>> objects_;
  /// The contents of each key from a position on. A position is a number of committed changes.
  std::map<std::string, std::map<std::size_t, std::string>> versions_;
  std::map<std::string, std::size_t> positions_;  ///< by ID
};

}  // namespace coterie::sim
