#include "access/membership.h"

#include <gtest/gtest.h>

#include <random>
#include <string>
#include <tuple>

#include "access/change.h"
#include "access/mutants.h"
#include "access/restore.h"
#include "access/rights.h"

namespace coterie::access {
namespace {

constexpr std::size_t kMembers = 8;

std::string MemberName(std::size_t number) { return "m" + std::to_string(number); }

RoleId IdOfMember(const Users& users, std::string_view name) {
  return FindPrincipal(users, name)->id();
}

/// Draws memberships, also cyclic ones, among users and roles that each have a keyspace of their
/// own. Returns how often a user's rights differ from the transitive closure.
int CountWrongRights(std::mt19937* random) {
  Users users;
  bool reaches[kMembers][kMembers] = {};
  for (std::size_t i = 0; i < kMembers; ++i) {
    const Holder holder{.role = i % 2 == 1, .name = MemberName(i)};
    std::ignore = holder.role ? AddRole(users, holder.name) : AddUser(users, holder.name, {});
    std::ignore = AddGrant(users, holder, {holder.name, AllKeys(), kRead});
    reaches[i][i] = true;
  }
  for (std::size_t i = 0; i < kMembers; ++i) {
    const bool inherits = (*random)() % 4 != 0;
    if (!inherits) MutableSqlRole(users, MemberName(i))->attributes = SqlRole::kNoInherit;
    for (std::size_t j = 0; j < kMembers; ++j) {
      if (i == j || (*random)() % 5 != 0) continue;
      AddMembership(users, MemberName(i), IdOfMember(users, MemberName(j)));
      reaches[i][j] = inherits;
    }
  }
  ConvertToUser(users, MemberName(1));
  RenamePrincipal(users, MemberName(3), "renamed");
  for (std::size_t via = 0; via < kMembers; ++via) {
    for (auto& from : reaches) {
      for (std::size_t j = 0; j < kMembers; ++j) from[j] |= from[via] && reaches[via][j];
    }
  }
  int wrong = 0;
  for (std::size_t i = 0; i < kMembers; ++i) {
    const User* const user = users.Find(MemberName(i));
    for (std::size_t j = 0; user != nullptr && j < kMembers; ++j)
      wrong += Rights(users, *user).AllowsSome(MemberName(j)) != reaches[i][j] ? 1 : 0;
  }
  return wrong;
}

int CountWrongRightsInManyGraphs() {
  std::mt19937 random(1);
  int wrong = 0;
  for (int round = 0; round < 100; ++round) wrong += CountWrongRights(&random);
  return wrong;
}

// A user has exactly the grants of the principals that it reaches through inheriting members.
TEST(Membership, RightsAreTheTransitiveClosure) {
  EXPECT_EQ(CountWrongRightsInManyGraphs(), 0);
  active_mutant = Mutant::kAlwaysInherits;
  EXPECT_GT(CountWrongRightsInManyGraphs(), 0);
  active_mutant = Mutant::kNone;
}

bool RecreatedUserHasNewId() {
  std::mt19937 random(1);
  Users users;
  std::ignore = AddUser(users, "ann", {});
  const RoleId old_id = IdOfMember(users, "ann");
  std::ignore = RemoveUser(users, "ann");
  const Users before = users;
  std::ignore = AddUser(users, "ann", {});
  AssignRoleIds(before, users, [&] { return random(); });
  return IdOfMember(users, "ann") != old_id;
}

// A user that is removed and added again is another one to the catalogs.
TEST(Membership, IdsAreNotReused) {
  EXPECT_TRUE(RecreatedUserHasNewId());
  active_mutant = Mutant::kReusesIds;
  EXPECT_FALSE(RecreatedUserHasNewId());
  active_mutant = Mutant::kNone;
}

// A restored user keeps its id, unless a renamed user still has it.
TEST(Membership, RestoreKeepsIds) {
  std::mt19937 random(1);
  Users saved;
  std::ignore = AddUser(saved, "ann", {});
  std::ignore = AddUser(saved, "bob", {});
  Users before = saved;
  std::ignore = RemoveUser(before, "ann");
  RenamePrincipal(before, "bob", "robert");
  Users users = before;
  std::ignore = Restore(users, saved, "");
  AssignRoleIds(before, users, [&] { return random(); });
  EXPECT_EQ(IdOfMember(users, "ann"), IdOfMember(saved, "ann"));
  EXPECT_EQ(IdOfMember(users, "robert"), IdOfMember(saved, "bob"));
  EXPECT_NE(IdOfMember(users, "bob"), IdOfMember(saved, "bob"));
}

}  // namespace
}  // namespace coterie::access
