#include "access/restore.h"

#include <gtest/gtest.h>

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

// A new cluster has them all again, and asks for them; what was signed before is void.
TEST(Restore, IntoANewCluster) {
  Users users;
  users.revision = 9;
  const Restored done = Restore(users, CopyFor(Backup(), /*passwords=*/true), "new secret");
  EXPECT_EQ(done.users, (std::vector<std::string>{"ann", "root"}));
  EXPECT_EQ(done.roles, std::vector<std::string>{"ops"});
  EXPECT_TRUE(done.enabled && users.enabled);
  EXPECT_EQ(users.secret, "new secret");
  EXPECT_EQ(users.Find("ann")->password, kSecret);
  EXPECT_EQ(users.Find("ann")->since, 10u);
}

// Without passwords nobody could log in: users are not asked for, and nobody is locked out.
TEST(Restore, WithoutPasswords) {
  const Users copy = CopyFor(Backup(), /*passwords=*/false);
  EXPECT_TRUE(copy.secret.empty() && copy.Find("ann")->password == Password{});
  Users users;
  EXPECT_FALSE(Restore(users, copy, "secret").enabled);
  EXPECT_TRUE(users.Find("ann")->roles.contains("ops"));
}

// A mask fits only the secret of its own cluster, so it neither leaves that nor enters another.
TEST(Restore, MasksOfAccessKeysStayBehind) {
  Users source = Backup();
  source.users.at("ann").access_key_mask = "mask";
  EXPECT_EQ(CopyFor(source, /*passwords=*/false).Find("ann")->access_key_mask, "");
  Users users;
  EXPECT_TRUE(Restore(users, source, "secret").enabled);
  EXPECT_EQ(users.Find("ann")->access_key_mask, "");
}

// A role of the same name that allows something else is not what the user had.
TEST(Restore, NobodyGetsMore) {
  Users users;
  ASSERT_EQ(AddRole(users, "ops"), Refusal::kNone);
  ASSERT_EQ(AddGrant(users, {.role = true, .name = "ops"}, {"*", {"", ""}, kEverything}),
            Refusal::kNone);
  const Restored done = Restore(users, Backup(), "secret");
  EXPECT_EQ(done.withheld, std::vector<std::string>{"ann: ops"});
  EXPECT_TRUE(users.Find("ann")->roles.empty());
  EXPECT_TRUE(users.Find("root")->roles.contains(kRoot));
}

// Who is there stays as it is, and a second time nothing happens.
TEST(Restore, NobodyIsReplaced) {
  Users users;
  ASSERT_EQ(AddUser(users, "ann", {}), Refusal::kNone);
  EXPECT_EQ(Restore(users, Backup(), "secret").kept, std::vector<std::string>{"ann"});
  EXPECT_TRUE(users.Find("ann")->roles.empty());
  const Users before = users;
  EXPECT_EQ(Restore(users, Backup(), "another").kept.size(), 3u);
  EXPECT_EQ(users, before);
}

}  // namespace
}  // namespace coterie::access
