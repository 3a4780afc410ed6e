// What depends on hours of time or on counts of requests. test/security/e2e_logins.py has a real
// provider.
#include "node/access/oidc_logins.h"

#include <gtest/gtest.h>

#include <functional>

#include "access/oidc.h"
#include "door/common/acceptor.h"
#include "door/common/testing/fake_access.h"
#include "json/writer.h"
#include "node/control/removed_accounts.h"
#include "runtime/sim/simulation.h"
#include "security/base64.h"
#include "security/signing.h"

namespace coterie::node {
namespace {

using runtime::Task;

constexpr const char* kTestIssuer = "http://127.0.0.2";

class OidcLoginsTest : public testing::Test {
 protected:
  OidcLoginsTest() {
    sim_.Start(provider_, [this](runtime::World& world) { return ServeProvider(this, &world); });
    sim_.Start(node_, [this](runtime::World& world) { return RunNode(this, &world); });
    sim_.RunFor(10ms);
    EXPECT_TRUE(Change([](access::Users& users) {
      access::AddUser(users, "root", {});
      access::GrantRole(users, "root", "root");
      access::Enable(users, "secret");
      EXPECT_TRUE(access::SetProvider(users, "default",
                                      {.issuer = kTestIssuer,
                                       .client_id = "coterie",
                                       .user_claim = "email",
                                       .groups_claim = "realm.roles"}));
      return access::MapGroup(users, "default", "admins", "root");
    }));
    sim_.RunFor(5s);
  }

  static Task<void> RunNode(OidcLoginsTest* test, runtime::World* world) {
    door::FakeAccess fake(*world);
    fake.access.WatchProvider();
    runtime::Scope scope;
    test->fake_ = &fake;
    test->scope_ = &scope;
    runtime::Notification never(world->executor());
    co_await never.Wait();
  }
  static Task<void> ServeProvider(OidcLoginsTest* test, runtime::World* world) {
    const net::GrpcMethods methods;
    net::HttpServer server(*world, {}, methods, [test](net::HttpRequest request) {
      return test->Respond(std::move(request));
    });
    door::Acceptor acceptor(*world, "http", server);
    acceptor.Serve(world->network().Listen({"127.0.0.2", 80}).value());
    runtime::Notification never(world->executor());
    co_await never.Wait();
  }
  Task<net::HttpResponse> Respond(net::HttpRequest request) {
    if (down_) co_return net::HttpResponse{.status = 503};
    json::Object body{{"issuer", kTestIssuer}, {"jwks_uri", std::string(kTestIssuer) + "/keys"}};
    if (request.path == "/keys") {
      ++fetches_;
      body = {{"keys", json::Array().Add({{"kty", "OKP"},
                                          {"crv", "Ed25519"},
                                          {"x", security::ToBase64Url(key_.public_key())}})}};
    }
    co_return net::HttpResponse{.body = body.text()};
  }

  template <class T>
  static Task<void> Store(Task<T> task, std::optional<T>* result) {
    *result = co_await std::move(task);
  }
  template <class T>
  T Await(Task<T> task) {
    std::optional<T> result;
    scope_->Spawn(Store(std::move(task), &result));
    COT_ASSERT(sim_.RunUntil([&] { return result.has_value(); }, 60s));
    return std::move(*result);
  }
  AccessControl& control() { return fake_->access; }
  Status Change(AccessControl::CheckedEdit edit) {
    return Await(control().TryChange(std::move(edit), Instant::max()));
  }

  /// It has no key ID, and is valid for a week.
  std::string Token(const security::SigningKey& key, bool verified = true) {
    const json::Object claims{{"iss", kTestIssuer},
                              {"aud", "coterie"},
                              {"sub", "1"},
                              {"email", "ann@example.com"},
                              {"email_verified", verified},
                              {"realm", json::Object{{"roles", json::Array().Add("admins")}}},
                              {"iat", issued_s_},
                              {"jti", ++tokens_},
                              {"exp", control().DateSeconds() + 604'800}};
    const std::string input =
        security::ToBase64Url(R"({"alg":"EdDSA"})") + "." + security::ToBase64Url(claims.text());
    return input + "." + security::ToBase64Url(key.Sign(input));
  }
  Task<Result<Identity>> BeginLogin(std::string token) {
    return control().oidc().LogIn(std::move(token), {}, {});
  }
  Result<Identity> LogIn(std::string token) { return Await(BeginLogin(std::move(token))); }
  bool Warns() { return sim_.world(node_).conditions().Holds(ConditionKind::kOidcProvider); }

  security::SigningKey key_ = security::SigningKey::Make().value();
  bool down_ = false;
  int fetches_ = 0;
  int tokens_ = 0;
  int issued_s_ = 1;
  door::FakeAccess* fake_ = nullptr;
  runtime::Scope* scope_ = nullptr;
  runtime::Simulation sim_{{.seed = 3}};
  runtime::NodeHandle provider_ = sim_.AddNode("provider", "127.0.0.2");
  runtime::NodeHandle node_ = sim_.AddNode("node", "127.0.0.3");
};

// Only a newer token writes to the cluster, and no login waits for the provider.
TEST_F(OidcLoginsTest, RepeatedLoginsCostNoWriteAndNoFetch) {
  const std::uint64_t revision = control().users().revision;
  for (int i = 0; i < 50; ++i) ASSERT_TRUE(LogIn(Token(key_)));
  EXPECT_EQ(control().users().revision, revision + 1);
  EXPECT_EQ(fetches_, 1);
  EXPECT_FALSE(LogIn(Token(key_, /*verified=*/false)));
}

TEST_F(OidcLoginsTest, ANewerTokenLogsInWithoutAMajorityAndIsRecordedLater) {
  const auto stored = [&] { return control().users().Find("ann@example.com")->external.issued_s; };
  for (issued_s_ = 1; issued_s_ < 3; ++issued_s_) {
    ASSERT_TRUE(LogIn(Token(key_)));
    EXPECT_EQ(stored(), issued_s_);
  }
  fake_->store.cut_off = true;
  ASSERT_TRUE(LogIn(Token(key_)));
  EXPECT_EQ(stored(), 2);
  fake_->store.cut_off = false;
  sim_.RunFor(5s);
  EXPECT_EQ(stored(), 3);
}

TEST_F(OidcLoginsTest, ARestoreEndsTheEarlierTokensOfAllAccounts) {
  auto policy = std::make_shared<Policy>();
  control().oidc().SetPolicySource([policy] { return policy; });
  issued_s_ = 5;
  ASSERT_TRUE(LogIn(Token(key_)));
  policy->settings[{"", kRestoredAccountsMark}] = "5";
  EXPECT_FALSE(LogIn(Token(key_)));
  issued_s_ = 6;
  EXPECT_TRUE(LogIn(Token(key_)));
}

TEST_F(OidcLoginsTest, ARemovalOutlastsItsOwnMark) {
  auto policy = std::make_shared<Policy>();
  control().oidc().SetPolicySource([policy] { return policy; });
  const std::string mark = RemovalMarkOf(kTestIssuer, "1");
  for (const int date_s : {5, 3}) AddRemovalMark(*policy, mark, date_s);
  for (issued_s_ = 0; issued_s_ <= 5; ++issued_s_) EXPECT_FALSE(LogIn(Token(key_)));
  const auto remove_other = [&](std::size_t number) {
    AddRemovalMark(*policy, RemovalMarkOf("other", std::to_string(number)), 9);
  };
  for (std::size_t i = 0; i < kRemovalMarksMax; ++i) remove_other(i);
  EXPECT_EQ(RemovalDate(*policy, mark), 0);
  issued_s_ = 5;
  EXPECT_FALSE(LogIn(Token(key_)));
  issued_s_ = 6;
  EXPECT_TRUE(LogIn(Token(key_)));
  remove_other(kRemovalMarksMax);
  EXPECT_EQ(policy->settings.size(), kRemovalMarksMax + 1);
  EXPECT_EQ(RemovalDate(*policy, kMergedRemovalMark), 9);
  EXPECT_TRUE(LogIn(Token(key_))) << "the merged date does not bind a user that exists";
}

TEST(RemovalMarks, CoverTheNewestTokenButNoRenameOrLocalUser) {
  access::Users from;
  from.users["local"] = {};
  from.users["ann"].external = {.issuer = kTestIssuer, .subject = "1", .issued_s = 20};
  using Marks = std::map<std::string, std::int64_t>;
  const std::string mark = RemovalMarkOf(kTestIssuer, "1");
  access::Users next;
  EXPECT_EQ(NeededRemovalMarks(from, next, 10), (Marks{{mark, 20}}));
  EXPECT_EQ(NeededRemovalMarks(from, next, 30), (Marks{{mark, 30}}));
  next.users["anne"] = from.users["ann"];
  EXPECT_TRUE(NeededRemovalMarks(from, next, 30).empty());
}

TEST_F(OidcLoginsTest, TokensOfUnknownKeysShareFetches) {
  const security::SigningKey other = security::SigningKey::Make().value();
  std::vector<std::optional<Result<Identity>>> results(100);
  for (auto& result : results) scope_->Spawn(Store(BeginLogin(Token(other)), &result));
  sim_.RunFor(30s);
  for (const auto& result : results)
    ASSERT_TRUE(result && !*result && result->error().code == ErrorCode::kPermissionDenied);
  EXPECT_LE(fetches_, 3);
  key_ = other;
  EXPECT_TRUE(LogIn(Token(other)));
}

TEST_F(OidcLoginsTest, AWithdrawnKeyEndsWithinMinutes) {
  const std::string token = Token(key_);
  ASSERT_TRUE(LogIn(token));
  key_ = security::SigningKey::Make().value();
  sim_.RunFor(OidcProvider::kFreshFor);
  EXPECT_FALSE(LogIn(token));
}

TEST_F(OidcLoginsTest, CachedKeysOutlastAnOutageByADay) {
  down_ = true;
  sim_.RunFor(OidcProvider::kFreshFor);
  EXPECT_TRUE(Warns());
  EXPECT_TRUE(LogIn(Token(key_)));
  sim_.Pause(node_);  // saves a day of retries
  sim_.RunFor(OidcProvider::kUsableFor);
  sim_.Resume(node_);
  const Result<Identity> late = LogIn(Token(key_));
  ASSERT_FALSE(late);
  EXPECT_EQ(late.error().code, ErrorCode::kConnectFailed);
  down_ = false;
  EXPECT_TRUE(LogIn(Token(key_)));
  sim_.RunFor(20s);
  EXPECT_FALSE(Warns());
}

// A login token stays valid while it is in use, but a forgotten revocation does not revive it.
TEST_F(OidcLoginsTest, RevocationsAreForgottenOnlyAfterTheirTokens) {
  const Identity root = control().ByCertificate("root").value();
  const std::string first = control().MakeToken(root);
  const std::string second = control().MakeToken(root);
  ASSERT_TRUE(Await(control().LogOut(control().ByToken(first).value(), Instant::max())));
  for (int minute = 0; minute < 30; ++minute) {
    ASSERT_TRUE(control().ByToken(second));
    sim_.RunFor(60s);
  }
  ASSERT_TRUE(Await(control().LogOut(control().ByToken(second).value(), Instant::max())));
  EXPECT_EQ(control().users().Find("root")->revoked_tokens.size(), 1U);
  EXPECT_FALSE(control().ByToken(first));
  EXPECT_FALSE(control().ByToken(second));
}

TEST(OidcProviderUrl, NeedsTlsBeyondLoopback) {
  for (const char* url : {"https://id.example/realm", "http://localhost:8080", "http://[::1]:80"})
    EXPECT_TRUE(ParseProviderUrl(url)) << url;
  for (const char* url : {"http://id.example", "http://10.0.0.1", "javascript:alert(1)", ""})
    EXPECT_FALSE(ParseProviderUrl(url)) << url;
}

}  // namespace
}  // namespace coterie::node
