#pragma once

#include <array>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "access/users.h"

namespace coterie::access {

/// The keyspaces that the grants of Redis's key patterns cover. They follow from the cluster map.
struct RedisKeyspaces {
  std::vector<std::string> all;       ///< for kEveryRedisDatabase
  std::vector<std::string> defaults;  ///< for kDefaultRedisDatabases
  friend bool operator==(const RedisKeyspaces&, const RedisKeyspaces&) = default;
};

/// What one user may do: its own grants and those of its roles put together. A range is allowed if
/// every key in it is, by however many grants. Immutable; made in time linear in the grants,
/// asked in logarithmic.
class Rights {
 public:
  /// None.
  Rights() = default;
  Rights(const Users& users, const User& user, const RedisKeyspaces& redis = {});

  bool AllowsKey(Access access, std::string_view keyspace, std::string_view key) const;
  /// The keys from `begin` on, up to before `end`; "": to the last. Of an empty range `begin`.
  bool AllowsRange(Access access, std::string_view keyspace, std::string_view begin,
                   std::string_view end) const;
  bool AllowsAll(Access access, std::string_view keyspace) const {
    return AllowsRange(access, keyspace, "", "");
  }
  /// Whether it may do anything at all in a keyspace.
  bool AllowsSome(std::string_view keyspace) const;
  /// Whether it has that access to any key of a keyspace.
  bool AllowsSome(Access access, std::string_view keyspace) const;
  /// Machines, users, keyspaces to come: the whole cluster.
  bool administers() const { return AllowsAll(kAdmin, kEveryKeyspace); }
  bool root() const { return root_; }
  /// Whether it may get at a database's stored rows outside SQL, where no policy applies to them.
  /// It needs a grant for that as well.
  bool BypassesPolicies(std::string_view keyspace) const {
    return has_bypass_ || AllowsAll(kAdmin, keyspace);
  }

 private:
  using Ranges = std::vector<Range>;         // apart from one another, ascending
  using OfKeyspace = std::array<Ranges, 3>;  // by access
  const Range* Find(Access access, std::string_view keyspace, std::string_view key) const;

  bool root_ = false;
  bool has_bypass_ = false;
  OfKeyspace every_;                                      // of keyspaces that no grant names
  std::map<std::string, OfKeyspace, std::less<>> named_;  // and every_'s with them
};

}  // namespace coterie::access
