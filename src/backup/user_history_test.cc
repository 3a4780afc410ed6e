#include "backup/user_history.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>

#include "access/users.h"
#include "backup/cluster.h"
#include "node/control/users_codec.h"
#include "security/base64.h"

namespace coterie::cli {
namespace {

using UserNames = std::set<std::string>;

Json CopyOfUsers(const UserNames& names) {
  access::Users users;
  for (const std::string& name : names) users.users[name] = {};
  control::Users message;
  node::ToProto(users, &message);
  Json copy = Json::Object();
  return copy.Set("copy", security::ToBase64(message.SerializeAsString()));
}

UserNames UserNamesAt(const BackupManifest& manifest, std::uint64_t at_ms) {
  const access::Users users = SavedUsers(UsersAt(manifest, at_ms).value().users).value();
  UserNames names;
  for (const auto& [name, user] : users.users) names.insert(name);
  return names;
}

// A moment gets the state that was seen before and after it, or else what both neighbors have.
TEST(UserHistoryTest, GivesOnlyWhatIsCertain) {
  BackupManifest manifest;
  manifest.users = CopyOfUsers({"ann", "bob"});
  ASSERT_TRUE(AppendUserState(manifest, CopyOfUsers({"ann", "bob"}), {1000, 1010}));
  ASSERT_TRUE(AppendUserState(manifest, CopyOfUsers({"ann", "cy"}), {2000, 2010}));
  ExtendUserState(manifest, 3000);
  ASSERT_TRUE(AppendUserState(manifest, CopyOfUsers({"ann", "cy", "dee"}), {4000, 4010}));
  ExtendUserState(manifest, 5000);
  EXPECT_EQ(UserNamesAt(manifest, 1000), (UserNames{"ann", "bob"}));
  EXPECT_EQ(UserNamesAt(manifest, 2005), (UserNames{"ann"}));
  EXPECT_EQ(UserNamesAt(manifest, 2500), (UserNames{"ann", "cy"}));
  EXPECT_EQ(UserNamesAt(manifest, 4500), (UserNames{"ann", "cy", "dee"}));
  EXPECT_EQ(UserNamesAt(manifest, 0), (UserNames{"ann"}));
  EXPECT_EQ(UsersAt(manifest, 2500)->uncertainty + UsersAt(manifest, 2500)->shortfall, "");
  EXPECT_NE(UsersAt(manifest, 3500)->uncertainty, "");
  EXPECT_NE(UsersAt(manifest, 5001)->shortfall, "");
}

// An archive of version 12 has only the first and the last state.
TEST(UserHistoryTest, ReadsArchivesWithoutAHistory) {
  BackupManifest manifest;
  manifest.users = CopyOfUsers({"ann", "bob"});
  EXPECT_EQ(UserNamesAt(manifest, 4000), (UserNames{"ann", "bob"}));
  manifest.users.Set("archived", CopyOfUsers({"ann", "cy"}).Set("at_ms", 5000));
  EXPECT_EQ(UserNamesAt(manifest, 4000), (UserNames{"ann"}));
  EXPECT_EQ(UserNamesAt(manifest, 6000), (UserNames{"ann", "cy"}));
  EXPECT_EQ(UsersAt(manifest, 6000)->shortfall, "");
}

// A full history loses precision, but no moment gets a user that it did not have.
TEST(UserHistoryTest, StaysWithinItsBounds) {
  constexpr std::uint64_t kChanges = 40;
  const auto name_of = [](std::uint64_t i) { return std::string(64'000, 'u') + std::to_string(i); };
  BackupManifest manifest;
  manifest.users = CopyOfUsers({"ann"});
  for (std::uint64_t i = 1; i <= kChanges; ++i)
    ASSERT_TRUE(AppendUserState(manifest, CopyOfUsers({"ann", name_of(i)}), {i * 1000, i * 1000}));
  std::size_t bytes = 0;
  for (const Json& state : manifest.user_history) bytes += state["copy"].Text().size();
  EXPECT_LE(bytes, kUserHistoryBytesMax);
  for (std::uint64_t i = 1; i <= kChanges; ++i) {
    UserNames names = UserNamesAt(manifest, i * 1000);
    const std::size_t exact = names.erase(name_of(i));
    EXPECT_TRUE(exact == 1 || i < kChanges);
    EXPECT_TRUE(names == UserNames{"ann"}) << i;
  }
}

}  // namespace
}  // namespace coterie::cli
