// Users of the cluster at this door: who they are, and what they may do.
#include <gtest/gtest.h>

#include <string>

#include "access/change.h"
#include "door/common/testing/fake_access.h"
#include "door/kafka/testing/door_fixture.h"
#include "security/scram.h"

namespace coterie::door::kafka {
namespace {

class SaslTest : public DoorTest {
 protected:
  SaslTest() {
    Change([](access::Users& users) {
      access::AddUser(users, "root", security::MakePassword("r"));
      access::AddRole(users, "root");
      access::GrantRole(users, "root", "root");
      access::AddUser(users, "reader", security::MakePassword("pw"));
      access::AddGrant(users, {false, "reader"},
                       {"streams", access::Prefix("open"), access::kRead});
      return access::Enable(users, "secret");
    });
    Start({}, &access_.access);
  }
  void Change(node::AccessControl::Edit edit) {
    runtime::Scope scope;
    scope.Spawn(Run(&access_.access, std::move(edit)));
    world.executor().RunFor(1s);
  }
  static runtime::Task<void> Run(node::AccessControl* access, node::AccessControl::Edit edit) {
    const auto changed = co_await access->Change(std::move(edit), Instant::max());
    EXPECT_TRUE(changed && *changed == access::Refusal::kNone);
  }
  static std::string Plain(std::string_view user, std::string_view password) {
    std::string words(1, '\0');
    words += user;
    words += '\0';
    return words += password;
  }
  static std::int16_t LogIn(KafkaClient& client, std::string_view user, std::string_view password) {
    EXPECT_EQ(client.Ask(1, SaslHandshakeRequest{"PLAIN"})->error_code, 0);
    const std::string words = Plain(user, password);
    return client.Ask(2, SaslAuthenticateRequest{words})->error_code;
  }

  FakeAccess access_{world};
};

TEST_F(SaslTest, ServesNoStrangers) {
  KafkaClient stranger = Connect(), wrong = Connect();
  EXPECT_TRUE(stranger.Ask(3, ApiVersionsRequest{}));
  EXPECT_FALSE(stranger.Ask(9, MetadataRequest{}));
  EXPECT_TRUE(stranger.closed());
  EXPECT_EQ(wrong.Ask(1, SaslHandshakeRequest{"GSSAPI"})->error_code,
            Code(KafkaError::kUnsupportedSaslMechanism));
  EXPECT_EQ(LogIn(wrong, "reader", "wrong"), Code(KafkaError::kSaslAuthenticationFailed));
  wrong.Run();
  EXPECT_TRUE(wrong.closed());
}

TEST_F(SaslTest, GrantsDecide) {
  KafkaClient root = Connect(), reader = Connect();
  ASSERT_EQ(LogIn(root, "root", "r"), 0);
  ASSERT_EQ(LogIn(reader, "reader", "pw"), 0);
  for (const char* name : {"open", "closed"}) {
    root.Ask(2, CreateTopicsRequest{
                    .topics = {{.name = name, .num_partitions = 1, .replication_factor = 1}}});
    EXPECT_EQ(ErrorOf(root.Ask(7, Produce(name, Batch({"a"})))), "NONE");
  }
  EXPECT_EQ(ValuesOf(reader.Ask(11, Fetch("open", 0))), "a ");
  EXPECT_EQ(ValuesOf(reader.Ask(11, Fetch("closed", 0))), "TOPIC_AUTHORIZATION_FAILED");
  EXPECT_EQ(ErrorOf(reader.Ask(7, Produce("open", Batch({"b"})))), "TOPIC_AUTHORIZATION_FAILED");
  EXPECT_EQ(reader.Ask(9, MetadataRequest{})->topics.size(), 1u);
  EXPECT_EQ(reader.Ask(5, DeleteTopicsRequest{.topic_names = {"open"}})->responses[0].error_code,
            Code(KafkaError::kTopicAuthorizationFailed));
  const auto joined = reader.Ask(4, JoinGroupRequest{.group_id = "closed-group"});
  EXPECT_EQ(joined->error_code, Code(KafkaError::kGroupAuthorizationFailed));
  // A user that is gone is served no longer.
  Change([](access::Users& users) { return access::RemoveUser(users, "reader"); });
  EXPECT_EQ(ValuesOf(reader.Ask(11, Fetch("open", 0))), "TOPIC_AUTHORIZATION_FAILED");
}

// Who may change what is not known after an hour alone: readers are served on, and who writes is to
// ask another node.
TEST_F(SaslTest, CutOffItServesWhoLooks) {
  KafkaClient before = Connect();
  ASSERT_EQ(LogIn(before, "root", "r"), 0);
  before.Ask(2, CreateTopicsRequest{
                    .topics = {{.name = "open", .num_partitions = 1, .replication_factor = 1}}});
  EXPECT_EQ(ErrorOf(before.Ask(7, Produce("open", Batch({"a"})))), "NONE");
  access_.store.cut_off = true;
  world.executor().RunFor(std::chrono::hours(2));
  KafkaClient reader = Connect(), writer = Connect(), asks = Connect();
  ASSERT_EQ(LogIn(reader, "reader", "pw"), 0);
  ASSERT_EQ(LogIn(writer, "root", "r"), 0);
  ASSERT_EQ(LogIn(asks, "root", "r"), 0);
  EXPECT_EQ(ValuesOf(reader.Ask(11, Fetch("open", 0))), "a ");
  EXPECT_EQ(ErrorOf(writer.Ask(7, Produce("open", Batch({"b"})))), "(none)");
  EXPECT_TRUE(writer.closed());
  MetadataRequest wanted;
  wanted.topics.emplace().push_back({.name = "new"});
  const auto unknown = asks.Ask(9, wanted);
  ASSERT_TRUE(unknown);
  EXPECT_EQ(unknown->topics.at(0).error_code, Code(KafkaError::kLeaderNotAvailable));
  access_.store.cut_off = false;
  world.executor().RunFor(1s);
  KafkaClient again = Connect();
  ASSERT_EQ(LogIn(again, "root", "r"), 0);
  EXPECT_EQ(ErrorOf(again.Ask(7, Produce("open", Batch({"b"})))), "NONE");
}

TEST_F(SaslTest, PasswordsCanBeProved) {
  KafkaClient client = Connect();
  ASSERT_EQ(client.Ask(1, SaslHandshakeRequest{"SCRAM-SHA-256"})->error_code, 0);
  security::ScramClient scram("reader", "pw");
  const auto challenge = client.Ask(2, SaslAuthenticateRequest{scram.first()});
  ASSERT_EQ(challenge->error_code, 0);
  const auto answer = scram.Answer(challenge->auth_bytes);
  ASSERT_TRUE(answer);
  const auto proof = client.Ask(2, SaslAuthenticateRequest{*answer});
  EXPECT_EQ(proof->error_code, 0);
  EXPECT_TRUE(scram.IsProof(proof->auth_bytes));
  EXPECT_TRUE(client.Ask(9, MetadataRequest{}));
}

// The oldest clients send bare words after the handshake.
TEST_F(SaslTest, TakesBareWords) {
  KafkaClient client = Connect();
  EXPECT_EQ(client.Ask(0, SaslHandshakeRequest{"PLAIN"})->error_code, 0);
  Writer out;
  out.Bytes(Plain("reader", "pw"));
  client.Send(std::move(out).Finish().ToString().substr(4));
  client.Run();
  EXPECT_EQ(client.TakeFrame(), "");
  EXPECT_TRUE(client.Ask(9, MetadataRequest{}));
}

}  // namespace
}  // namespace coterie::door::kafka
