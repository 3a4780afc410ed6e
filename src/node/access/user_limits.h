#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/time.h"

namespace coterie::node {

/// What one user is using of a node. All reactors share it.
struct UserUsage {
  /// Takes one of `per_second` requests, of which a second's worth may come at once. This is the
  /// generic cell rate algorithm, which needs only one word.
  bool TakeRequest(std::uint32_t per_second, Instant now);
  /// Counts bytes that have passed, and returns how long the next ones must wait.
  Duration ChargeBytes(std::uint64_t bytes, std::uint64_t per_second, Instant now);

  std::string user;
  std::atomic<std::uint32_t> connections = 0;
  std::atomic<Instant> paid_until = Instant::min();
  UserUsage* next = nullptr;
};

/// The usage of each user that has logged in since the node started. Thread-safe; entries are never
/// removed, so that no reactor needs a lock.
class UserUsages {
 public:
  UserUsages() = default;
  UserUsages(const UserUsages&) = delete;
  UserUsages& operator=(const UserUsages&) = delete;
  UserUsages(UserUsages&&) = delete;
  UserUsages& operator=(UserUsages&&) = delete;
  ~UserUsages();

  /// Takes time in proportion to the users, so callers keep the result.
  UserUsage& Of(std::string_view user);

 private:
  std::atomic<UserUsage*> newest_ = nullptr;
};

/// Counts as one of a user's connections until its last copy is destroyed, on any reactor. Null: no
/// user has logged in.
using UserConnection = std::shared_ptr<const UserUsage>;

}  // namespace coterie::node
