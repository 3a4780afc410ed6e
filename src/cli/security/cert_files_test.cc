#include "cli/security/cert_files.h"

#include <gtest/gtest.h>
#include <stdlib.h>

#include "client/process.h"

namespace coterie::cli {
namespace {

using security::Certificate;
using security::Role;

class CertFilesTest : public ::testing::Test {
 protected:
  CertFilesTest() {
    std::string pattern = ::testing::TempDir() + "coterie-cert-test-XXXXXX";
    COT_ASSERT(mkdtemp(pattern.data()) != nullptr);
    root_ = pattern;
    dir_ = root_ + "/certs";
  }
  ~CertFilesTest() override { RemoveTree(root_); }

  std::string root_;
  std::string dir_;
};

constexpr Duration kDay = std::chrono::days(1);

// Claim: each holder's directory has all that it needs; made anew, a certificate keeps its hosts
// and its role, and nobody becomes a node by accident.
TEST_F(CertFilesTest, HoldersHaveDirectories) {
  EXPECT_EQ(IssueCertificate(dir_, {.name = "n1", .role = Role::kNode}, kDay).error().code,
            ErrorCode::kInvalidArgument);  // there is no authority
  ASSERT_TRUE(InitAuthority(dir_, "ours", 10 * kDay));
  EXPECT_FALSE(InitAuthority(dir_, "ours", 10 * kDay));
  const auto node =
      IssueCertificate(dir_, {.name = "n1", .role = Role::kNode, .hosts = {"10.0.0.1"}}, kDay);
  ASSERT_TRUE(node) << node.error().message;
  ASSERT_TRUE(IssueCertificate(dir_, {.name = "alice"}, kDay));
  EXPECT_EQ(*ReadTextFile(dir_ + "/n1/ca.crt"), *ReadTextFile(dir_ + "/ca.crt"));
  const std::string first = *ReadTextFile(dir_ + "/n1/tls.crt");
  const auto again = IssueCertificate(dir_, {.name = "n1", .role = Role::kNode}, 2 * kDay);
  ASSERT_TRUE(again);
  EXPECT_EQ(again->hosts, std::vector<std::string>{"10.0.0.1"});
  EXPECT_NE(*ReadTextFile(dir_ + "/n1/tls.crt"), first);
  EXPECT_EQ(IssueCertificate(dir_, {.name = "alice", .role = Role::kNode}, kDay)->role,
            Role::kClient);
  EXPECT_FALSE(IssueCertificate(dir_, {.name = "n1"}, kDay));  // a client of a node's name
  for (const char* name : {"", "..", "a/b", "ca crt"}) {
    EXPECT_FALSE(IssueCertificate(dir_, {.name = name}, kDay)) << name;
  }
  const auto all = ListCertificates(dir_);
  ASSERT_TRUE(all);
  ASSERT_EQ(all->size(), 3u);
  EXPECT_EQ((*all)[0].role, Role::kAuthority);
  EXPECT_EQ((*all)[1].name, "alice");
  EXPECT_EQ((*all)[2].name, "n1");
}

}  // namespace
}  // namespace coterie::cli
