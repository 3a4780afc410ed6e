#include <gtest/gtest.h>

#include "base/random.h"
#include "door/common/testing/fake_access.h"
#include "door/postgres/messages.h"
#include "door/postgres/testing/door_client.h"
#include "security/scram.h"
#include "sql/types/type.h"

namespace coterie::door::postgres {
namespace {

/// With the zero bytes in it.
template <std::size_t kSize>
std::string Bytes(const char (&text)[kSize]) {
  return {text, kSize - 1};
}

std::string Query(std::string_view text) { return Encode('Q', std::string(text) + '\0'); }

std::string Packet(std::int32_t code, std::string_view rest = {}) {
  std::string body;
  AppendBigEndian(body, code);
  return Encode('\0', body + std::string(rest)).substr(1);
}

// Who asks for encryption where there is none is told so, and may go on.
TEST(Door, SaysWhetherItIsEncrypted) {
  TestDoor server;
  DoorClient client(server.world);
  client.Send(Packet(kGssRequest));
  EXPECT_EQ(client.Receive(), "N");
  client.Send(Packet(kSslRequest));
  EXPECT_EQ(client.Receive(), "N");
  client.Begin();
}

// Newer clients learn what is spoken here; older ones, and what is no client at all, are let go.
TEST(Door, SpeaksVersion3) {
  TestDoor server;
  const std::string user = Bytes("user\0postgres\0");
  DoorClient newer(server.world);
  const std::string answer = newer.Ask(Packet(kVersion3 + 2, user + Bytes("_pq_.x\0y\0\0")));
  EXPECT_TRUE(answer.starts_with("  v \\x00\\x03\\x00\\x00\\x00\\x00\\x00\\x01_pq_.x\\x00\n"))
      << answer;
  EXPECT_TRUE(answer.ends_with("  ReadyForQuery I\n")) << answer;
  DoorClient older(server.world);
  EXPECT_EQ(older.Ask(Packet(2 << 16)),
            "  ErrorResponse FATAL 0A000 unsupported frontend protocol 2.0: server supports 3.0 to "
            "3.0\n");
  DoorClient nobody(server.world);
  EXPECT_EQ(nobody.Ask(Packet(kVersion3, std::string(1, '\0'))),
            "  ErrorResponse FATAL 28000 no PostgreSQL user name specified in startup packet\n");
  DoorClient elsewhere(server.world);
  EXPECT_EQ(elsewhere.Ask(Packet(kVersion3, user + Bytes("database\0x\0\0"))),
            "  Authentication 0\n  ErrorResponse FATAL 3D000 database \"x\" does not exist\n");
  DoorClient browser(server.world);
  browser.Send("GET / HTTP/1.1\r\n\r\n");
  browser.Run(3s);
  EXPECT_TRUE(browser.closed());
  EXPECT_EQ(browser.Receive(), "");
}

// Settings of the start-up packet are the session's, those in `options` as well.
TEST(Door, TakesSettingsWithTheFirstPacket) {
  TestDoor server;
  DoorClient client(server.world);
  const std::string settings =
      Bytes("options\0-c TimeZone=Asia/Tokyo --IntervalStyle=iso\\ 8601\0application_name\0me\0");
  const std::string answer = client.Ask(EncodeStartUp(settings));
  for (const char* told :
       {"TimeZone Asia/Tokyo\n", "IntervalStyle iso 8601\n", "application_name me\n"})
    EXPECT_NE(answer.find(told), std::string::npos) << answer;
}

// A statement is ended by another connection that knows its key, and by no other.
TEST(Door, CancelsWithTheKey) {
  TestDoor server;
  DoorClient client(server.world);
  client.Send(EncodeStartUp());
  const std::string begun = client.Receive();
  const std::string key = begun.substr(begun.find(Bytes("K\0\0\0\14")) + 5, 8);
  client.Send(Query("SELECT pg_sleep(1000)"));
  std::string wrong = key;
  wrong.back() ^= 1;
  DoorClient(server.world).Send(Packet(kCancelRequest, wrong));
  client.Run(1s);
  EXPECT_EQ(client.Take(), "");
  DoorClient other(server.world);
  other.Send(Packet(kCancelRequest, key));
  client.Run();
  EXPECT_TRUE(other.closed());
  EXPECT_EQ(client.Take(),
            "  RowDescription pg_sleep:2278/4/-1\n"
            "  ErrorResponse ERROR 57014 canceling statement due to user request\n"
            "  ReadyForQuery I\n");
  EXPECT_TRUE(client.Ask(Query("SELECT 1")).ends_with("I\n"));
}

// What was not committed was not done: the client hears so in the place of the answer.
TEST(Door, HoldsAnswersUntilTheyAreTrue) {
  TestDoor server;
  DoorClient client(server.world);
  client.Begin();
  const auto refuse = [&] {
    server.script.commit_error = sql::SqlError{.state = "40001", .message = "others were faster"};
  };
  refuse();
  EXPECT_EQ(client.Ask(Query("INSERT INTO t VALUES (1,'one')")),
            "  ErrorResponse ERROR 40001 others were faster\n  ReadyForQuery I\n");
  refuse();
  // An extended one is answered step by step.
  const std::string answer = PlayDialogue(
      "parse - - INSERT INTO t VALUES (1,'one')\nbind - -\nexecute -\nsync\ntake\n", client);
  EXPECT_TRUE(
      answer.ends_with("  CommandComplete INSERT 0 1\n"
                       "  ErrorResponse ERROR 40001 others were faster\n"
                       "  ReadyForQuery I\n"))
      << answer;
}

// A client that does not read holds up its own statement, not the memory of the node.
TEST(Door, SlowReadersStopTheirStatement) {
  TestDoor server({.unsent_bytes_max = 64u << 10});
  DoorClient client(server.world);
  client.Begin();
  client.StopReading();
  client.Send(Query("SELECT generate_series(1,1000000)"));
  client.Run(1s);
  EXPECT_LT(server.script.fetched, 20'000u);
  client.GoOnReading();
  client.Run(10s);
  EXPECT_EQ(server.script.fetched, 1'000'000u);
  EXPECT_TRUE(client.input().ends_with(Bytes("Z\0\0\0\5I")));
}

// The same for one that sends many statements and reads none of their results.
TEST(Door, SlowReadersStopTheirPipeline) {
  TestDoor server({.unsent_bytes_max = 64u << 10});
  DoorClient client(server.world);
  client.Begin();
  client.StopReading();
  std::string pipeline;
  for (int i = 0; i < 100'000; ++i) pipeline += Query("SELECT generate_series(1,1)");
  client.Send(std::move(pipeline));
  client.Run(1s);
  EXPECT_LT(server.script.fetched, 50'000u);
  client.GoOnReading();
  client.Run(10s);
  EXPECT_EQ(server.script.fetched, 100'000u);
}

// A large message waits for memory and is then refused; small ones are served meanwhile.
TEST(Door, LargeMessagesWaitForMemory) {
  TestDoor server;
  server.world.memory().pool()->SetLimit(16u << 20);
  runtime::Reservation others(server.world, runtime::MemoryConsumer::kRedis);
  others.Resize(16u << 20);
  DoorClient client(server.world), small(server.world);
  client.Begin();
  small.Begin();
  const std::string large = Query("SELECT 1" + std::string(200'000, ' '));
  EXPECT_EQ(client.Ask(large), "");
  EXPECT_FALSE(small.Ask(Query("SELECT 1")).contains("ERROR"));
  client.Run(31s);
  EXPECT_TRUE(client.Take().starts_with("  ErrorResponse ERROR 53200"));
  EXPECT_EQ(client.Ask(large), "");
  others.Resize(0);
  client.Run(1s);
  const std::string answer = client.Take();
  EXPECT_TRUE(answer.ends_with("ReadyForQuery I\n") && !answer.contains("53200")) << answer;
  EXPECT_EQ(server.world.memory().reserved(runtime::MemoryConsumer::kSql), 0u);
}

// A client that stops in the middle of a large message makes way for one that waits.
TEST(Door, HalfSentMessagesGiveWay) {
  TestDoor server;
  server.world.memory().pool()->SetLimit(16u << 20);
  DoorClient stalled(server.world), client(server.world);
  stalled.Begin();
  client.Begin();
  const std::string large = Query("SELECT 1" + std::string(1'000'000, ' '));
  stalled.Send(large.substr(0, 500'000));
  EXPECT_EQ(client.Ask(large), "");
  client.Run(10s);
  EXPECT_TRUE(stalled.closed());
  EXPECT_TRUE(client.Take().ends_with("ReadyForQuery I\n"));
}

// What operators are told of a statement is its text, also when its client had to send more.
TEST(Door, TellsOfSlowStatements) {
  TestDoor server;
  server.world.slow().SetThreshold(1ms);
  DoorClient client(server.world);
  client.Begin();
  client.Ask(Query("COPY t FROM STDIN; SELECT 1"));
  for (int i = 0; i < 20; ++i) {
    client.Send(Encode('d', "1\t" + std::string(50'000, static_cast<char>('a' + i)) + "\n"));
  }
  EXPECT_TRUE(client.Ask(Encode('c')).starts_with("  CommandComplete COPY 20\n"));
  ASSERT_EQ(server.world.slow().kept().size(), 1u);
  const runtime::SlowOperation& slow = server.world.slow().kept().front();
  EXPECT_EQ(slow.words, std::vector<std::string>{"COPY t FROM STDIN"});
  EXPECT_EQ(slow.door, "postgres");
}

// Whoever has nothing under way is told that the node stops; a transaction may end before.
TEST(Door, DrainsBetweenTransactions) {
  TestDoor server;
  DoorClient idle(server.world), busy(server.world);
  idle.Begin();
  busy.Begin();
  busy.Ask(Query("BEGIN"));
  server.door.acceptor().Drain();
  idle.Run();
  constexpr std::string_view kGoodbye =
      "  ErrorResponse FATAL 57P01 terminating connection due to administrator command\n";
  EXPECT_EQ(idle.Take(), kGoodbye);
  EXPECT_TRUE(idle.closed());
  EXPECT_FALSE(busy.closed());
  EXPECT_EQ(busy.Ask(Query("COMMIT")),
            "  CommandComplete COMMIT\n  ReadyForQuery I\n" + std::string(kGoodbye));
  busy.Run(3s);
  EXPECT_TRUE(busy.closed());
  EXPECT_EQ(server.script.sessions, 0u);
}

// What a transaction holds that its client has left alone is free once the time is over that the
// client has named itself.
TEST(Door, EndsTransactionsThatAreLeftAlone) {
  TestDoor server;
  DoorClient client(server.world);
  client.Ask(EncodeStartUp(Bytes("idle_in_transaction_session_timeout\0") + Bytes("2s\0")));
  client.Run(10s);
  EXPECT_EQ(client.Ask(Query("BEGIN")), "  CommandComplete BEGIN\n  ReadyForQuery T\n");
  client.Run(1500ms);
  EXPECT_TRUE(client.Ask(Query("SELECT 1")).ends_with("T\n"));
  client.Run(1500ms);
  EXPECT_FALSE(client.closed());
  client.Run(4s);
  EXPECT_EQ(client.Take(),
            "  ErrorResponse FATAL 25P03 terminating connection due to idle-in-transaction "
            "timeout\n");
  EXPECT_TRUE(client.closed());
  EXPECT_EQ(server.script.sessions, 0u);
}

// Messages over the bound are passed over, and the connection lives; over PostgreSQL's own bound it
// ends, as for a type that there is not. Claimed lengths take no memory.
TEST(Door, BoundsMessages) {
  TestDoor server({.message_bytes_max = 100'000});
  DoorClient client(server.world);
  client.Begin();
  EXPECT_EQ(client.Ask(Query("SELECT " + std::string(3'000'000, '1'))),
            "  ErrorResponse ERROR 54000 message is too large [detail: It may have 100000 bytes.]\n"
            "  ReadyForQuery I\n");
  EXPECT_TRUE(client.Ask(Query("SELECT 1")).ends_with("I\n"));
  for (const std::string& bad :
       {Bytes("Q\x7f\xff\xff\xff"), Bytes("Q\0\0\0\3"), Bytes("S\0\1\0\0")}) {
    DoorClient other(server.world);
    other.Begin();
    EXPECT_EQ(other.Ask(bad), "  ErrorResponse FATAL 08P01 invalid message length\n");
  }
  DoorClient other(server.world);
  other.Begin();
  EXPECT_EQ(other.Ask("?"), "  ErrorResponse FATAL 08P01 invalid frontend message type 63\n");
}

// 65,535 parameters are as many as a message can count; more are none.
TEST(Door, TakesAsManyParametersAsCanBeCounted) {
  TestDoor server;
  DoorClient client(server.world);
  client.Begin();
  for (const std::size_t count : {std::size_t{65'535}, std::size_t{100'000}}) {
    std::string parse = Bytes("\0SELECT 1\0"), bind(2, '\0');
    for (std::string* body : {&parse, &bind}) {
      if (body == &bind) AppendBigEndian(bind, std::uint16_t{0});
      AppendBigEndian(*body, static_cast<std::uint16_t>(count));
    }
    for (std::size_t i = 0; i < count; ++i) {
      AppendBigEndian(parse, sql::type_oid::kInt4);
      AppendBigEndian(bind, std::uint32_t{1});
      bind += '7';
    }
    AppendBigEndian(bind, std::uint16_t{0});
    const std::string answer = client.Ask(Encode('P', parse) + Encode('B', bind) + Encode('S'));
    EXPECT_EQ(answer, count == 65'535 ? "  ParseComplete\n  BindComplete\n  ReadyForQuery I\n"
                                      : "  ErrorResponse ERROR 08P01 invalid message format\n"
                                        "  ReadyForQuery I\n");
  }
}

TEST(Door, BoundsWhatAConnectionKeeps) {
  TestDoor server({.statements_max = 2, .portals_max = 2});
  DoorClient client(server.world);
  const std::string answer = PlayDialogue(
      "start\ntake\nparse a - SELECT 1\nparse b - SELECT 1\nparse c - SELECT 1\nsync\ntake\n"
      "bind a a\nbind b a\nbind c a\nsync\ntake\n",
      client);
  EXPECT_NE(answer.find("53400 too many prepared statements are open"), std::string::npos)
      << answer;
  EXPECT_NE(answer.find("53400 too many portals are open"), std::string::npos) << answer;
}

/// The client's side of SCRAM; what is answered last.
std::string LogIn(net::test::TestWorld& world, const std::string& password,
                  const std::string& user = "postgres") {
  DoorClient client(world);
  client.Send(EncodeStartUp(Bytes("user\0") + user + '\0'));
  const std::string asked = client.Receive();
  EXPECT_NE(asked.find("SCRAM-SHA-256"), std::string::npos);
  security::ScramClient scram("", password);
  std::string first = Bytes("SCRAM-SHA-256\0");
  AppendBigEndian(first, static_cast<std::uint32_t>(scram.first().size()));
  client.Send(Encode('p', first + scram.first()));
  const std::string challenge = client.Receive().substr(9);
  return client.Ask(Encode('p', *scram.Answer(challenge)));
}

// Where there are users, one is asked for a proof, and never for a password.
TEST(Door, AsksUsersForAProof) {
  net::test::TestWorld world;
  FakeAccess users(world);
  Script script(world);
  PostgresDoor door(world, {ScriptedSession::Of(script), {}, &users.access, {}});
  door.acceptor().Serve(*world.network().Listen({"10.0.0.1", 5432}));
  DoorClient before(world);
  before.Begin();
  runtime::Scope scope;
  const auto enable = [](node::AccessControl* access) -> runtime::Task<void> {
    const auto changed = co_await access->Change(
        [](access::Users& all) {
          all.enabled = true;
          all.users["postgres"].password = security::MakePassword("secret");
          all.users["postgres"].grants = {
              {"postgres", access::AllKeys(), access::kRead | access::kWrite}};
          all.users["guest"].password = security::MakePassword("secret");
          return access::Refusal::kNone;
        },
        Instant::max());
    EXPECT_TRUE(changed.has_value());
  };
  scope.Spawn(enable(&users.access));
  EXPECT_TRUE(LogIn(world, "secret").ends_with("  ReadyForQuery I\n"));
  EXPECT_EQ(LogIn(world, "wrong"),
            "  ErrorResponse FATAL 28P01 password authentication failed for user \"postgres\"\n");
  EXPECT_NE(LogIn(world, "secret", "guest").find("FATAL 42501 permission denied for database"),
            std::string::npos);
  // Who came when nobody was asked is asked now.
  EXPECT_NE(before.Ask(Query("SELECT 1")).find("FATAL 28000"), std::string::npos);
  DoorClient plain(world);
  plain.Send(EncodeStartUp());
  plain.Receive();
  EXPECT_EQ(
      plain.Ask(Encode('p', Bytes("secret\0"))),
      "  ErrorResponse FATAL 08P01 client selected an invalid SASL authentication mechanism\n");
  // Also where nobody knows any more who may change what: statements decide that.
  users.store.cut_off = true;
  world.executor().RunFor(std::chrono::hours(2));
  EXPECT_TRUE(LogIn(world, "secret").ends_with("  ReadyForQuery I\n"));
}

// Random bytes, and messages with random bytes in them: the door answers or ends, and serves
// others.
TEST(Door, SurvivesAnything) {
  TestDoor server({.message_bytes_max = 10'000});
  Random random(16);
  constexpr std::string_view kTypes = "QPBDECHSFdcfp";
  for (int round = 0; round < 300; ++round) {
    DoorClient client(server.world);
    if (random.Chance(0.8)) client.Begin();
    std::string bytes;
    for (std::uint64_t n = random.Below(20); n > 0; --n) {
      std::string body;
      for (std::uint64_t left = random.Below(30); left > 0; --left) {
        body += random.Chance(0.5) ? '\0' : static_cast<char>(random.Below(256));
      }
      const char type = kTypes[random.Below(kTypes.size())];
      bytes += random.Chance(0.95) ? Encode(type, body) : body;
    }
    client.Send(bytes);
    if (random.Chance(0.5)) client.EndSide();
    client.Run(10ms);
  }
  DoorClient client(server.world);
  client.Begin();
  client.Run(100s);
  EXPECT_EQ(server.door.acceptor().clients(), 1u);
}

}  // namespace
}  // namespace coterie::door::postgres
