#include "access/rights.h"

#include <algorithm>
#include <bit>
#include <set>
#include <utility>

#include "access/file_grants.h"
#include "access/membership.h"
#include "access/mutants.h"
#include "access/public_role.h"

namespace coterie::access {
namespace {

std::size_t PlaceOf(Access access) {
  return static_cast<std::size_t>(std::countr_zero(static_cast<unsigned>(access)));
}

/// Puts together what overlaps or meets.
void Merge(std::vector<Range>& ranges) {
  std::ranges::sort(ranges);
  std::vector<Range> merged;
  for (Range& range : ranges) {
    if (range.empty()) continue;
    if (merged.empty() || COT_ACCESS_MUTANT(kNoUnion)) {
      merged.push_back(std::move(range));
      continue;
    }
    std::string& end = merged.back().end;
    if (end.empty()) break;
    if (range.begin > end) {
      merged.push_back(std::move(range));
    } else if (range.end.empty() || range.end > end) {
      end = std::move(range.end);
    }
  }
  ranges = std::move(merged);
}

std::vector<Principal> InheritedRoles(const Users& users, const User& user) {
  std::vector<Principal> out;
  const std::set<RoleId> ids = RolesOf(users, {.name = "", .user = &user}, Follow::kInherited);
  if (ids.empty()) return out;
  out = AllPrincipals(users);
  std::erase_if(out, [&](const Principal& one) { return !ids.contains(one.id()); });
  return out;
}

}  // namespace

Rights::Rights(const Users& users, const User& user, const RedisKeyspaces& redis)
    : root_(user.roles.contains(kRoot)), has_bypass_(user.sql.Has(SqlRole::kBypassRowSecurity)) {
  std::vector<const Grant*> grants;
  const auto collect = [&](const std::vector<Grant>& of) {
    for (const Grant& grant : of) grants.push_back(&grant);
  };
  collect(user.grants);
  if (const auto all = users.roles.find(kPublicRole); all != users.roles.end())
    collect(all->second.grants);
  for (const Principal& role : InheritedRoles(users, user)) collect(role.grants());
  const auto add = [](OfKeyspace& to, const Grant& grant) {
    Range keys = grant.keys;
    if (keys.begin == std::string_view("\0", 1)) keys.begin.clear();  // no key is empty
    for (const Access access : {kRead, kWrite, kAdmin}) {
      if ((grant.access & access) != 0) to[PlaceOf(access)].push_back(keys);
    }
  };
  for (const Grant* grant : grants) {
    const bool every = grant->keyspace == kEveryKeyspace || COT_ACCESS_MUTANT(kOneKeyspace);
    add(every ? every_ : named_[grant->keyspace], *grant);
    if (grant->keyspace == kEveryRedisDatabase) {
      for (const std::string& name : redis.all) add(named_[name], *grant);
    } else if (grant->keyspace == kDefaultRedisDatabases) {
      for (const std::string& name : redis.defaults) add(named_[name], *grant);
    }
  }
  OfKeyspace& files = named_[kFileGrants];
  for (auto& [name, ranges] : named_) {
    if (COT_ACCESS_MUTANT(kInsideOnly)) break;
    for (std::size_t i = 0; i < ranges.size(); ++i) {
      ranges[i].insert(ranges[i].end(), every_[i].begin(), every_[i].end());
    }
  }
  for (Ranges& ranges : every_) Merge(ranges);
  for (auto& [name, of] : named_) {
    for (Ranges& ranges : of) Merge(ranges);
  }
  if (AllowsAll(kAdmin, kFileGrants)) return;
  for (Ranges& ranges : files) {
    for (Range& range : ranges)
      range.begin = std::string(FirstGrantedKey(kFileGrants, range.begin));
    Merge(ranges);
  }
}

/// The range that holds the key; null: none does.
const Range* Rights::Find(Access access, std::string_view keyspace, std::string_view key) const {
  const auto named = named_.find(keyspace);
  const Ranges& ranges = (named == named_.end() ? every_ : named->second)[PlaceOf(access)];
  const auto after = std::ranges::upper_bound(ranges, key, {}, &Range::begin);
  if (after == ranges.begin()) return nullptr;
  const Range& range = *std::prev(after);
  return range.end.empty() || key < range.end ? &range : nullptr;
}

bool Rights::AllowsKey(Access access, std::string_view keyspace, std::string_view key) const {
  return root_ || Find(access, keyspace, key) != nullptr;
}

bool Rights::AllowsSome(std::string_view keyspace) const {
  const auto named = named_.find(keyspace);
  return root_ || std::ranges::any_of(named == named_.end() ? every_ : named->second,
                                      [](const Ranges& ranges) { return !ranges.empty(); });
}

bool Rights::AllowsSome(Access access, std::string_view keyspace) const {
  const auto named = named_.find(keyspace);
  return root_ || !(named == named_.end() ? every_ : named->second)[PlaceOf(access)].empty();
}

bool Rights::AllowsRange(Access access, std::string_view keyspace, std::string_view begin,
                         std::string_view end) const {
  if (root_) return true;
  const Range* const range = Find(access, keyspace, begin);
  if (range == nullptr) return false;
  if (range->end.empty() || COT_ACCESS_MUTANT(kIgnoreEnd)) return true;
  return !end.empty() && end <= range->end;
}

}  // namespace coterie::access
