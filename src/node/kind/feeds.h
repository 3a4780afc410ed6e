#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/status.h"
#include "base/time.h"
#include "coterie/feed.pb.h"
#include "runtime/task.h"

namespace coterie::node {

/// The changes of one keyspace on their way to somebody who takes them one after the other: every
/// change of a key, in an order in which it can have happened, and whole transactions one after the
/// other. Nothing is kept for who does not ask; what was answered is gone on behind.
class Feed {
 public:
  virtual ~Feed() = default;
  /// What comes next, about `bytes` of it; without changes if none came until `until`. Errors leave
  /// it where it is: ErrorCode::kFeedBehind, ErrorCode::kFeedPosition, kNoKeyspace (there is
  /// nothing more to be had); kNoLeader, kNotReplica, kTimedOut and others: later, perhaps.
  virtual runtime::Task<Result<feed::Page>> Next(std::size_t bytes, Instant until) = 0;
};

/// Feeds of all keyspaces, from any node.
class Feeds {
 public:
  /// In the place of a position: from now on; all that is there, and then what changes.
  static constexpr std::string_view kNow = "now";
  static constexpr std::string_view kStart = "start";

  virtual ~Feeds() = default;
  /// Goes on behind `position`, a feed::Change's or a feed::Page's. Errors: kNoKeyspace,
  /// kUnimplemented (its kind has no changes to follow), ErrorCode::kFeedPosition.
  virtual Result<std::unique_ptr<Feed>> Open(const std::string& keyspace,
                                             const std::string& position) = 0;
  /// One page, for who comes again with `next`. Errors: as Open and Feed::Next.
  virtual runtime::Task<Result<feed::Page>> Read(std::string keyspace, std::string position,
                                                 std::size_t bytes, Instant until) = 0;
  /// Open, of what a keyspace stores, where its users are shown something else: tables' rows.
  virtual Result<std::unique_ptr<Feed>> OpenStored(const std::string& keyspace,
                                                   const std::string& position) {
    return Open(keyspace, position);
  }
};

/// A keyspace's changes are numbered in their order: of those that take effect at one moment each
/// by its place, behind so many bits that say when.
inline constexpr int kChangesAtBits = 22;
/// The number that the next change has at least; 0: the position has none.
std::uint64_t NumberOfPosition(std::string_view position);
/// Behind a position in a database: rows that came with their table are not told, but that the
/// table is another.
inline constexpr std::string_view kWithoutFilling = ".-";

/// Whether a feed that answered so has nothing more to give, ever.
bool IsOver(const Error& error);

}  // namespace coterie::node
