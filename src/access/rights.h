#pragma once

#include <array>
#include <map>
#include <memory>
#include <set>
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

  /// Withdraws reading and writing the keys that SQL stores in a keyspace, and thus the keyspace as
  /// a whole, unless it administers that. Only for use while it is being set up.
  void CloseSqlKeys(const std::string& keyspace);
  /// As it was before CloseSqlKeys. SQL goes by these, since it applies the policies itself.
  const Rights& in_sql() const { return in_sql_ != nullptr ? *in_sql_ : *this; }

 private:
  using Ranges = std::vector<Range>;         // apart from one another, ascending
  using OfKeyspace = std::array<Ranges, 3>;  // by access
  const Range* Find(Access access, std::string_view keyspace, std::string_view key) const;

  bool IsClosed(Access access, std::string_view keyspace, std::string_view key) const;

  std::set<std::string, std::less<>> closed_;
  std::shared_ptr<const Rights> in_sql_;
  bool root_ = false;
  OfKeyspace every_;                                      // of keyspaces that no grant names
  std::map<std::string, OfKeyspace, std::less<>> named_;  // and every_'s with them
};

}  // namespace coterie::access
