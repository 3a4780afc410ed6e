#include "access/access_keys.h"

#include <gtest/gtest.h>

#include <string>

#include "access/change.h"
#include "access/restore.h"

namespace coterie::access {
namespace {

class AccessKeysTest : public testing::Test {
 protected:
  AccessKeysTest() {
    AddUser(users_, "ann", {});
    AddUser(users_, "bob", {});
  }
  static StoredAccessKey Key(std::string id, std::int64_t now_s = 100) {
    return {.id = std::move(id), .secret = "a-secret", .created_s = now_s};
  }
  const User& Ann() const { return *users_.Find("ann"); }

  Users users_;
};

// An ID leads to one user, and a refused key changes nothing.
TEST_F(AccessKeysTest, RefusesAmbiguousAndMalformedKeys) {
  ASSERT_TRUE(AddAccessKey(users_, "bob", Key("bobs")));
  const Users before = users_;
  for (const char* id : {"bobs", "bob", "", "ab", "a/b", "a,b", "a b"})
    EXPECT_FALSE(AddAccessKey(users_, "ann", Key(id))) << id;
  EXPECT_FALSE(AddAccessKey(users_, "ann", {.id = "short", .secret = "1234567"}));
  EXPECT_FALSE(AddAccessKey(users_, "absent", Key("new")));
  EXPECT_FALSE(RemoveAccessKey(users_, "ann", "bobs"));
  EXPECT_FALSE(RotateAccessKey(users_, "ann", Key("new"), "bobs", 200));
  EXPECT_FALSE(RotateAccessKey(users_, "ann", Key("bobs"), "", 200));
  EXPECT_EQ(users_, before);
}

// Other servers use the user's name as the ID, so such a key replaces the derived one.
TEST_F(AccessKeysTest, TheUsersNameReplacesTheDerivedKey) {
  ASSERT_TRUE(AddAccessKey(users_, "ann", Key("ann")));
  ASSERT_TRUE(RemoveAccessKey(users_, "ann", "ann"));
  EXPECT_TRUE(HasExpired(Ann().derived_key_until_s, 100));
  EXPECT_FALSE(RemoveAccessKey(users_, "ann", "ann"));
}

// A later rotation never extends an overlap.
TEST_F(AccessKeysTest, RotationExpiresTheOtherKeys) {
  ASSERT_TRUE(RotateAccessKey(users_, "ann", Key("one"), "", 200));
  ASSERT_TRUE(RotateAccessKey(users_, "ann", Key("two"), "", 300));
  ASSERT_TRUE(RotateAccessKey(users_, "ann", Key("three"), "one", 250));
  EXPECT_EQ(Ann().derived_key_until_s, 200);
  ASSERT_EQ(Ann().access_keys.size(), 3U);
  EXPECT_EQ(Ann().access_keys[0].until_s, 250);
  EXPECT_EQ(Ann().access_keys[1].until_s, 0);
  EXPECT_EQ(Ann().access_keys[2].until_s, 0);
}

// Expired keys do not count, so a user can rotate forever.
TEST_F(AccessKeysTest, OnlyValidKeysAreLimited) {
  for (std::int64_t day = 1; day < 100; ++day) {
    const std::string id = "key" + std::to_string(day);
    ASSERT_TRUE(RotateAccessKey(users_, "ann", Key(id, day * 100), "", (day * 100) + 50));
  }
  EXPECT_EQ(Ann().access_keys.size(), 2U);
  for (std::size_t i = 0; i < kAccessKeysMax; ++i)
    ASSERT_TRUE(AddAccessKey(users_, "bob", Key("bob" + std::to_string(i))));
  EXPECT_FALSE(AddAccessKey(users_, "bob", Key("more")));
}

TEST_F(AccessKeysTest, ARestoreSkipsIdsThatAreInUse) {
  ASSERT_TRUE(AddAccessKey(users_, "ann", Key("taken")));
  ASSERT_TRUE(AddAccessKey(users_, "ann", Key("free")));
  Users target;
  AddUser(target, "cy", {});
  ASSERT_TRUE(AddAccessKey(target, "cy", Key("taken")));
  const Restored done = *Restore(target, CopyFor(users_, /*passwords=*/true), "secret");
  EXPECT_EQ(done.skipped_access_keys, std::vector<std::string>{"taken"});
  EXPECT_EQ(target.Find("ann")->access_keys, std::vector{Key("free")});
  for (const auto& [name, user] : CopyFor(users_, /*passwords=*/false).users) {
    EXPECT_TRUE(user.access_keys.empty() && user.revoked_tokens.empty()) << name;
    EXPECT_EQ(user.derived_key_until_s, 0) << name;
  }
}

}  // namespace
}  // namespace coterie::access
