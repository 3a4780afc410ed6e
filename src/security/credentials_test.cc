// Who is let in, on simulated machines: their links cut bytes into pieces, their ready work runs in
// any order.

#include "security/credentials.h"

#include <gtest/gtest.h>

#include <functional>
#include <optional>

#include "base/testing/random_chain.h"
#include "runtime/sim/simulation.h"
#include "runtime/sync.h"
#include "security/context.h"
#include "security/openssl_internal.h"
#include "security/testing/certificates.h"
#include "security/tls_stream.h"

namespace coterie::security {
namespace {

using runtime::Stream;
using runtime::Task;
using runtime::World;
using testing::Authority;
using testing::Holder;
using testing::kBegin;
using testing::kHour;

const runtime::Address kAt{"10.0.0.1", 2379};

/// What became of a client.
struct Outcome {
  std::string got;
  Status ended = Fail(ErrorCode::kStopped, "it has not ended");
};

class CredentialsTest : public ::testing::Test {
 protected:
  void Serve() {
    sim_.Start(server_, [this](World& world) { return Server(this, &world); });
    ASSERT_TRUE(sim_.RunUntil([&] { return credentials_ != nullptr; }, 5s));
  }
  /// The client's work, to its end.
  Outcome Ask(const std::function<Task<void>(World*, Outcome*)>& work) {
    Outcome outcome;
    sim_.Start(client_, [&](World& world) { return work(&world, &outcome); });
    EXPECT_TRUE(sim_.RunUntil([&] { return sim_.finished(client_); }, 60s));
    sim_.Kill(client_, runtime::Death::kProcess);
    sim_.RunFor(100ms);
    return outcome;
  }
  Outcome AskAs(Holder holder, std::string text = "hello") {
    const auto context = MakeContext(holder.authority, holder.own.certificate, holder.own.key);
    COT_ASSERT(context.has_value());
    return Ask([&](World* world, Outcome* out) {
      return Echoed(world, *context, Demand::kRequired, text, out);
    });
  }

  static Task<void> Server(CredentialsTest* test, World* world) {
    co_await testing::Store(world, "/certs", test->own_);
    auto loaded = co_await Credentials::Load(world, test->config_, Role::kNode);
    COT_ASSERT(loaded.has_value());
    struct Listed {
      CredentialsTest& test;
      ~Listed() { test.credentials_ = nullptr; }
    } listed{*test};
    auto listener = world->network().Listen(kAt);
    COT_ASSERT(listener.has_value());
    runtime::Scope scope;
    test->scope_ = &scope;
    test->credentials_ = loaded->get();
    scope.Spawn((*loaded)->Follow());
    for (;;) {
      auto stream = co_await (*listener)->Accept();
      if (!stream) co_return;
      scope.Spawn(Echo(test, world, std::move(*stream)));
    }
  }
  static Task<void> Echo(CredentialsTest* test, World* world, std::unique_ptr<Stream> stream) {
    const Instant deadline = world->Now() + test->patience_;
    const Credentials::Entrance at{.name = "test", .nodes = test->nodes_only_};
    const auto known = co_await test->credentials_->Accept(&stream, at, deadline);
    test->known_ = known ? std::string(*known ? "TLS" : "plain text") : Describe(known.error());
    if (!known) co_return;
    std::vector<char> buffer(20'000);
    for (;;) {
      const auto got = co_await stream->Read(buffer);
      if (!got) co_return;
      if (*got == 0) break;
      const Status sent = co_await stream->Write(std::string(buffer.data(), *got));
      if (!sent) co_return;
    }
    stream->ShutdownWrite();
    co_await runtime::Sleep(world->executor(), 1s);
  }

  /// Sends all, and reads at the same time until the server has ended, too.
  static Task<void> Exchange(Stream* stream, std::string text, Outcome* out) {
    runtime::Scope writer;
    writer.Spawn(Send(stream, std::move(text)));
    char buffer[30'000];
    for (;;) {
      const auto got = co_await stream->Read(buffer);
      if (!got || *got == 0) {
        out->ended = got ? Ok() : Status(std::unexpected(got.error()));
        co_return;
      }
      out->got.append(buffer, *got);
    }
  }
  static Task<void> Send(Stream* stream, std::string text) {
    Random random(1);
    const Status sent = co_await stream->WriteChain(RandomChainOf(text, 150'000, random));
    if (sent) stream->ShutdownWrite();
  }
  static Task<void> Echoed(World* world, Context context, Demand certificate, std::string text,
                           Outcome* out) {
    auto stream = co_await world->network().Connect(kAt, 1s);
    if (!stream) co_return;
    auto session = std::make_unique<Session>(
        context,
        Terms{.side = Terms::Side::kConnects, .certificate = certificate, .now_s = kBegin});
    out->ended = co_await TlsStream::Secure(world, &*stream, std::move(session));
    if (out->ended) co_await Exchange(stream->get(), std::move(text), out);
  }
  static Task<void> Plainly(World* world, std::string text, Outcome* out) {
    auto stream = co_await world->network().Connect(kAt, 1s);
    COT_ASSERT(stream.has_value());
    co_await Exchange(stream->get(), std::move(text), out);
  }

  static Task<void> SayAndWait(World* world, std::string text) {
    auto stream = co_await world->network().Connect(kAt, 1s);
    COT_ASSERT(stream.has_value());
    if (!text.empty()) (void)co_await (*stream)->Write(std::move(text));
    char ignored = 0;
    (void)co_await (*stream)->Read(std::span<char>(&ignored, 1));
  }
  /// Says something, and something else half a minute later, on one connection.
  static Task<void> TalkTwice(World* world, Holder holder, Outcome* out) {
    const auto context = MakeContext(holder.authority, holder.own.certificate, holder.own.key);
    auto stream = co_await world->network().Connect(kAt, 1s);
    COT_ASSERT(context.has_value() && stream.has_value());
    auto session = std::make_unique<Session>(
        *context, Terms{.side = Terms::Side::kConnects, .node = true, .now_s = kBegin});
    out->ended = co_await TlsStream::Secure(world, &*stream, std::move(session));
    for (const char* text : {"first", "second"}) {
      const Status sent = co_await (*stream)->Write(text);
      if (!sent) co_return;
      for (const std::size_t wanted = out->got.size() + std::string_view(text).size();
           out->got.size() < wanted;) {
        char buffer[10];
        const auto got = co_await (*stream)->Read(buffer);
        if (!got || *got == 0) co_return;
        out->got.append(buffer, *got);
      }
      co_await runtime::Sleep(world->executor(), 40s);
    }
  }

  const Authority ours_;
  Holder own_ = ours_.For("n1", Role::kNode);
  Config config_{.certs = "/certs"};
  bool nodes_only_ = false;
  Duration patience_ = 5s;  // for a handshake
  Credentials* credentials_ = nullptr;
  runtime::Scope* scope_ = nullptr;  // the server's
  std::string known_;                // of who came last: how, or why not
  runtime::Simulation sim_{{.seed = 11, .chaos = true, .streams = {.split = 0.2}}};
  runtime::NodeHandle server_ = sim_.AddNode("server", kAt.host);
  runtime::NodeHandle client_ = sim_.AddNode("client", "10.0.0.2");
};

// Much goes both ways at the same time, and all of it arrives; each side's end is heard.
TEST_F(CredentialsTest, MuchBothWays) {
  Serve();
  std::string text;
  for (int i = 0; text.size() < 2'000'000; ++i) text += std::to_string(i);
  const Outcome outcome = AskAs(ours_.For("alice", Role::kClient), text);
  EXPECT_TRUE(outcome.ended) << outcome.ended.error().message;
  EXPECT_TRUE(outcome.got == text) << outcome.got.size();
  EXPECT_EQ(known_, "TLS");
}

// What is revoked is refused, and ends where it is in use; a certificate that begins later is good.
TEST_F(CredentialsTest, RevokedEndsAtOnce) {
  Serve();
  const Holder alice = ours_.For("alice", Role::kClient);
  credentials_->Revoke({{"bob", kBegin}, {"alice", kBegin - kHour}});
  EXPECT_TRUE(AskAs(alice).ended) << "it does not begin before that";
  Outcome talk;
  sim_.Start(client_, [&](World& world) { return TalkTwice(&world, alice, &talk); });
  ASSERT_TRUE(sim_.RunUntil([&] { return talk.got == "first"; }, 30s));
  credentials_->Revoke({{"alice", kBegin}});
  ASSERT_TRUE(sim_.RunUntil([&] { return sim_.finished(client_); }, 90s));
  EXPECT_EQ(talk.got, "first");
  sim_.Kill(client_, runtime::Death::kProcess);
  sim_.RunFor(100ms);
  EXPECT_FALSE(AskAs(alice).ended);
  EXPECT_NE(known_.find("\"alice\", was revoked"), std::string::npos) << known_;
  EXPECT_TRUE(AskAs(ours_.For("bill", Role::kClient)).ended);
}

// Everybody else is refused, and both sides can tell people why.
TEST_F(CredentialsTest, WhoIsRefusedAndWhy) {
  Serve();
  const auto refused = [&](const Outcome& outcome, std::string_view here, std::string_view there) {
    ASSERT_FALSE(outcome.ended) << here;
    EXPECT_EQ(outcome.got, "");
    EXPECT_NE(known_.find(here), std::string::npos) << known_;
    EXPECT_NE(outcome.ended.error().message.find(there), std::string::npos)
        << outcome.ended.error().message;
  };
  refused(AskAs(ours_.For("alice", Role::kClient, kBegin - 60)), "\"alice\", has expired on 2029",
          "this side's certificate has expired");
  Holder foreign = Authority("theirs").For("mallory", Role::kNode);
  foreign.authority = own_.authority;  // it believes us
  refused(AskAs(foreign), "\"mallory\", is of another authority, \"theirs\"", "another authority");
  const Context nothing(SSL_CTX_new(TLS_method()), SSL_CTX_free);
  refused(Ask([&](World* world, Outcome* out) {
            return Echoed(world, nothing, Demand::kNone, "hello", out);
          }),
          "It shows no certificate.", "It asks for a certificate");
  nodes_only_ = true;
  refused(AskAs(ours_.For("alice", Role::kClient)), "\"alice\", is a client's",
          "where a node's is needed");
  const Outcome node = AskAs(ours_.For("n2", Role::kNode));
  EXPECT_EQ(node.got, "hello") << known_;
}

// Plain text is refused, with the bytes still there for whoever tells the client; where TLS is
// optional it is served.
TEST_F(CredentialsTest, PlainText) {
  Serve();
  const auto ask = [&](World* world, Outcome* out) {
    return Plainly(world, "GET / HTTP/1.1", out);
  };
  EXPECT_EQ(Ask(ask).got, "");
  EXPECT_NE(known_.find("COT-3009"), std::string::npos) << known_;
  sim_.Kill(server_);
  config_.tls = Demand::kOptional;
  Serve();
  EXPECT_EQ(Ask(ask).got, "GET / HTTP/1.1");
  EXPECT_EQ(known_, "plain text");
  EXPECT_EQ(AskAs(ours_.For("alice", Role::kClient)).got, "hello");
}

// One who says nothing, or stops in the middle, is let go at the deadline.
TEST_F(CredentialsTest, SlowOnesAreCutOff) {
  Serve();
  for (const char* text : {"", "\x16", "\x16\x03\x01\x02\x00\x01"}) {
    known_.clear();
    sim_.Start(client_, [&](World& world) { return SayAndWait(&world, text); });
    EXPECT_FALSE(sim_.RunUntil([&] { return !known_.empty(); }, 4s));
    EXPECT_TRUE(sim_.RunUntil([&] { return !known_.empty(); }, 4s));
    EXPECT_NE(known_.find("in time"), std::string::npos) << known_;
    sim_.Kill(client_);
  }
}

/// Begins `count` handshakes, goes on with none, and says which of them were closed.
Task<void> BeginMany(World* world, std::size_t count, std::vector<std::size_t>* closed) {
  std::vector<std::unique_ptr<Stream>> streams;
  for (std::size_t i = 0; i < count; ++i) {
    auto stream = co_await world->network().Connect(kAt, 1s);
    COT_ASSERT(stream.has_value());
    (void)co_await (*stream)->Write("\x16\x03\x01");
    streams.push_back(std::move(*stream));
  }
  co_await runtime::Sleep(world->executor(), 1s);
  for (std::size_t i = 0; i < count; ++i) {
    char byte = 0;
    const auto ended = co_await runtime::WithDeadline(
        world->executor(), streams[i]->Read(std::span<char>(&byte, 1)), world->Now() + 1ms);
    if (ended) closed->push_back(i);
  }
}

// Of too many handshakes the first give way; nodes' are not counted.
TEST_F(CredentialsTest, HandshakesAreBounded) {
  patience_ = 600s;
  Serve();
  for (const bool nodes : {false, true}) {
    nodes_only_ = nodes;
    std::vector<std::size_t> closed;
    sim_.Start(client_, [&](World& world) {
      return BeginMany(&world, Credentials::kHandshakesMax + 3, &closed);
    });
    ASSERT_TRUE(sim_.RunUntil([&] { return sim_.finished(client_); }, 300s));
    EXPECT_EQ(closed.size(), nodes ? 0U : 3U);
    for (const std::size_t which : closed) EXPECT_LT(which, 100U);  // some overtake others
    sim_.Kill(client_, runtime::Death::kProcess);
    sim_.RunFor(1s);
  }
}

Task<void> TakeTurn(Credentials* credentials, char name, std::string* order) {
  co_await credentials->Turn();
  *order += name;
}
Task<void> OtherWork(World* world, std::string* order) {
  for (int step = 0; step < 4; ++step) {
    co_await runtime::Yield(world->executor());
    *order += '.';
  }
}

// Other work goes on between two that have waited for their turn; who has left holds nobody up.
TEST(CredentialsTurns, OtherWorkGoesOnInBetween) {
  runtime::Simulation sim({.seed = 1});
  const runtime::NodeHandle node = sim.AddNode("node", kAt.host);
  std::string order;
  const auto work = [](World* world, std::string* out) -> Task<void> {
    const auto credentials = Credentials::ForServices(*world, "");
    COT_ASSERT(credentials.has_value());
    runtime::Scope staying, leaving;
    for (const char name : {'a', 'b', 'c', 'd'}) {
      (name == 'b' ? leaving : staying).Spawn(TakeTurn(credentials->get(), name, out));
    }
    leaving.Cancel();
    co_await OtherWork(world, out);
  };
  sim.Start(node, [&](World& world) { return work(&world, &order); });
  ASSERT_TRUE(sim.RunUntil([&] { return sim.finished(node); }, 1s));
  EXPECT_EQ(order, "a.c.d..");
}

// Whichever moment a side dies at, the other one notices, and nothing of either is left: the
// simulation looks for frames, timers and sockets.
TEST_F(CredentialsTest, DeathAtAnyMoment) {
  const Holder alice = ours_.For("alice", Role::kClient);
  const auto context = MakeContext(alice.authority, alice.own.certificate, alice.own.key);
  ASSERT_TRUE(context);
  for (int moment = 0; moment < 60; ++moment) {
    Serve();
    Outcome outcome;
    sim_.Start(client_, [&](World& world) {
      return Echoed(&world, *context, Demand::kRequired, std::string(500'000, 'x'), &outcome);
    });
    sim_.RunFor(moment * 120us);
    if (moment % 2 == 0) sim_.Kill(client_, runtime::Death::kProcess);
    sim_.Kill(server_, runtime::Death::kProcess);
    sim_.RunFor(10s);
    EXPECT_TRUE(moment % 2 == 0 || sim_.finished(client_));
    sim_.Kill(client_);
  }
}

// New files are taken up while the process runs: who comes from then on meets them, and who is
// connected stays. What does not fit together is not taken, and said.
TEST_F(CredentialsTest, NewFilesAreTakenUp) {
  Serve();
  Outcome stays;
  sim_.Start(client_, [&](World& world) {
    return TalkTwice(&world, ours_.For("alice", Role::kClient), &stays);
  });
  sim_.RunFor(1s);
  const auto put = [&](Holder holder) {
    scope_->Spawn(testing::Store(&sim_.world(server_), "/certs", std::move(holder)));
    sim_.RunFor(3 * Credentials::kLook);
  };
  put(ours_.For("n1-new", Role::kNode, kBegin + 48 * kHour));
  EXPECT_EQ(credentials_->own().name, "n1-new");
  Holder torn = ours_.For("n1-torn", Role::kNode);
  torn.own.key = own_.own.key;
  put(torn);
  EXPECT_EQ(credentials_->own().name, "n1-new");
  EXPECT_TRUE(sim_.world(server_).conditions().Holds(ConditionKind::kCertificate));
  put(ours_.For("n1-whole", Role::kNode, kBegin + 48 * kHour));
  EXPECT_FALSE(sim_.world(server_).conditions().Holds(ConditionKind::kCertificate));
  put(ours_.For("n1-late", Role::kNode, kBegin + 60));
  EXPECT_EQ(credentials_->own().name, "n1-late");
  EXPECT_TRUE(sim_.world(server_).conditions().Holds(ConditionKind::kCertificate));  // expires soon
  EXPECT_TRUE(sim_.RunUntil([&] { return sim_.finished(client_); }, 60s));
  EXPECT_EQ(stays.got, "firstsecond");
}

}  // namespace
}  // namespace coterie::security
