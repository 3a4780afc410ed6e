#include "access/restore.h"

#include <gtest/gtest.h>

#include "access/membership.h"
#include "access/oidc.h"

namespace coterie::access {
namespace {

const Password kSecret{.salt = "s", .iterations = 1, .keys = {{"stored", "server"}}};

Users Backup() {
  Users users;
  EXPECT_EQ(AddUser(users, "root", kSecret), Refusal::kNone);
  EXPECT_EQ(GrantRole(users, "root", "root"), Refusal::kNone);
  EXPECT_EQ(AddRole(users, "ops"), Refusal::kNone);
  EXPECT_EQ(AddUser(users, "ann", kSecret), Refusal::kNone);
  EXPECT_EQ(GrantRole(users, "ann", "ops"), Refusal::kNone);
  EXPECT_EQ(Enable(users, "old secret"), Refusal::kNone);
  return users;
}

const Password kLocal{.salt = "t", .iterations = 1, .keys = {{"other", "server"}}};
using Names = std::vector<std::string>;

void AddWithId(Users& users, const std::string& name, RoleId id) {
  EXPECT_EQ(AddUser(users, name, kLocal), Refusal::kNone);
  users.users.at(name).sql.id = id;
  EXPECT_EQ(GrantRole(users, name, "root"), Refusal::kNone);
}

// A new cluster has them all again, and asks for them; what was signed before is void.
TEST(Restore, IntoANewCluster) {
  Users users;
  users.revision = 9;
  const Restored done = *Restore(users, CopyFor(Backup(), /*passwords=*/true), "new secret");
  EXPECT_EQ(done.users, (std::vector<std::string>{"ann", "root"}));
  EXPECT_EQ(done.roles, std::vector<std::string>{"ops"});
  EXPECT_TRUE(done.enabled && users.enabled);
  EXPECT_EQ(users.secret, "new secret");
  EXPECT_EQ(users.Find("ann")->password, kSecret);
  EXPECT_EQ(users.Find("ann")->since, 10u);
}

// Without a password for root the data would be either open or unreachable.
TEST(Restore, WithoutPasswords) {
  const Users copy = CopyFor(Backup(), /*passwords=*/false);
  EXPECT_TRUE(copy.secret.empty() && copy.Find("ann")->password == Password{});
  Users users;
  EXPECT_FALSE(Restore(users, copy, "secret"));
  EXPECT_EQ(users, Users());
  AddWithId(users, "root", 1);
  const Restored done = *Restore(users, copy, "secret");
  EXPECT_TRUE(users.enabled);
  EXPECT_EQ(done.administrator, "root");
  EXPECT_EQ(users.Find("root")->password, kLocal);
  EXPECT_TRUE(users.Find("ann")->roles.contains("ops"));
}

// A mask fits only the secret of its own cluster, so it neither leaves that nor enters another.
TEST(Restore, MasksOfAccessKeysStayBehind) {
  Users source = Backup();
  source.users.at("ann").access_key_mask = "mask";
  EXPECT_EQ(CopyFor(source, /*passwords=*/false).Find("ann")->access_key_mask, "");
  Users users;
  EXPECT_TRUE(Restore(users, source, "secret")->enabled);
  EXPECT_EQ(users.Find("ann")->access_key_mask, "");
}

// A role of the same name that allows something else is not what the user had.
TEST(Restore, NobodyGetsMore) {
  Users users;
  ASSERT_EQ(AddRole(users, "ops"), Refusal::kNone);
  ASSERT_EQ(AddGrant(users, {.role = true, .name = "ops"}, {"*", {"", ""}, kEverything}),
            Refusal::kNone);
  const Restored done = *Restore(users, Backup(), "secret");
  EXPECT_EQ(done.withheld, std::vector<std::string>{"ann: ops"});
  EXPECT_TRUE(users.Find("ann")->roles.empty());
  EXPECT_TRUE(users.Find("root")->roles.contains(kRoot));
}

// Who is there stays as it is, and a second time nothing happens.
TEST(Restore, NobodyIsReplaced) {
  Users users;
  ASSERT_EQ(AddUser(users, "ann", {}), Refusal::kNone);
  EXPECT_EQ(Restore(users, Backup(), "secret")->kept, std::vector<std::string>{"ann"});
  EXPECT_TRUE(users.Find("ann")->roles.empty());
  const Users before = users;
  EXPECT_EQ(Restore(users, Backup(), "another")->kept.size(), 3u);
  EXPECT_EQ(users, before);
}

// Users who were created first keep their passwords and logins, and nothing else.
TEST(Restore, EverythingReplacesNamesakes) {
  Users users;
  AddWithId(users, "root", 1);
  AddWithId(users, "ann", 2);
  ASSERT_EQ(Enable(users, "secret"), Refusal::kNone);
  const Users before = users, saved = Backup();
  const RestoreOptions options{.everything = true, .caller = "ann"};
  const Restored done = *Restore(users, saved, "", options);
  EXPECT_EQ(done.replaced, (Names{"ann", "root"}));
  EXPECT_EQ(done.administrator, "root");
  EXPECT_EQ(FindPrincipal(users, "ann")->id(), FindPrincipal(saved, "ann")->id());
  EXPECT_EQ(users.Find("ann")->roles, saved.Find("ann")->roles);
  EXPECT_EQ(users.Find("ann")->password, kLocal);
  EXPECT_EQ(users.Find("ann")->since, before.Find("ann")->since);
  const Users restored = users;
  EXPECT_EQ(Restore(users, saved, "", options)->replaced, Names());
  EXPECT_EQ(users, restored);
}

// They could reach the data, so they are neither kept nor removed without the operator's word.
TEST(Restore, EverythingAdmitsNobodyElse) {
  Users with_user, with_provider;
  AddWithId(with_user, "cy", 3);
  ASSERT_TRUE(SetProvider(with_provider, "default", {.issuer = "https://other.example"}));
  for (Users users : {with_user, with_provider}) {
    EXPECT_FALSE(Restore(users, Backup(), "secret", {.everything = true}));
    EXPECT_TRUE(Restore(users, Backup(), "secret", {.everything = true, .replace = true}));
    EXPECT_TRUE(users.Find("cy") == nullptr && users.oidc.empty());
  }
}

TEST(Restore, AuthenticationIsNeverDisabled) {
  Users saved;
  ASSERT_EQ(AddUser(saved, "root", {}), Refusal::kNone);
  Users users;
  AddWithId(users, "root", 1);
  ASSERT_EQ(Enable(users, "secret"), Refusal::kNone);
  EXPECT_TRUE(Restore(users, saved, "", {.everything = true, .caller = "root"})->enabled);
  EXPECT_TRUE(users.enabled && FindPrincipal(users, "root")->is_root());
}

// In its own cluster, a namesake was created after the backup's user was removed.
TEST(Restore, UsersAloneReplaceANamesakeOnlyOnRequest) {
  Users users;
  AddWithId(users, "ann", 2);
  users.users.at("ann").roles.clear();
  EXPECT_FALSE(Restore(users, Backup(), "secret"));
  EXPECT_EQ(Restore(users, Backup(), "secret", {.same_cluster = true})->kept, Names{"ann"});
  EXPECT_EQ(NamesWithOtherIds(users, Backup()), Names{"ann"});
  EXPECT_TRUE(Restore(users, Backup(), "secret", {.replace = true, .caller = "root"}));
  EXPECT_EQ(NamesWithOtherIds(users, Backup()), Names());
}

}  // namespace
}  // namespace coterie::access
