// The servers' use of the memory budget, on the codecs alone.

#include <gtest/gtest.h>

#include <array>
#include <memory>
#include <string>
#include <vector>

#include "net/http1_server.h"
#include "net/http2_server.h"
#include "net/http2_test_frames.h"
#include "net/test_world.h"

namespace coterie::net {
namespace {

using runtime::MemoryConsumer;

class ServerMemory : public testing::Test {
 protected:
  static constexpr std::size_t kBudget = std::size_t{1} << 20;
  static constexpr std::size_t kBodyBytes = 48'000;  // with its copies, a large request

  ServerMemory() {
    world_.memory().pool()->SetLimit(kBudget);
    methods_.Unary("/t.T/Size", [this](const GrpcContext&, const std::string& request) {
      ++started_;
      return Reply<GrpcReply>(std::string(request.size(), 'r'));
    });
  }

  template <class T>
  static runtime::Task<T> Reply(T reply) {
    co_return reply;
  }
  static std::string Head(std::size_t length) {
    return "POST / HTTP/1.1\r\nhost:x\r\ncontent-length: " + std::to_string(length) + "\r\n\r\n";
  }
  static std::string LargeCall(std::uint32_t stream) {
    std::string frames = test::RawFrame(test::kHeaders, test::kEndHeaders, stream,
                                        test::HeaderBlock(test::GrpcFields("/t.T/Size")));
    const std::string body = test::GrpcBody(std::string(kBodyBytes, 'x'));
    for (std::size_t at = 0; at < body.size(); at += 16'000) {
      const std::uint8_t flags = at + 16'000 >= body.size() ? test::kEndStream : 0;
      frames += test::RawFrame(test::kData, flags, stream, body.substr(at, 16'000));
    }
    return frames;
  }
  static std::string Drain(ByteProtocol& connection) {
    runtime::SendQueue out;
    connection.Produce(out);
    connection.OnWritten();
    return out.chain().ToString();
  }
  std::unique_ptr<Http1ServerConnection> Http1() {
    return std::make_unique<Http1ServerConnection>(
        shared_, [] {}, "", "", false, [this] { ++disconnects_; });
  }
  std::unique_ptr<Http2ServerConnection> Http2() {
    auto connection = std::make_unique<Http2ServerConnection>(
        shared_, [] {}, [] { return 0; }, "", "", false, [this] { ++disconnects_; });
    connection->OnInput(std::string(test::kPreface) + test::RawFrame(test::kSettings, 0, 0, ""));
    Drain(*connection);
    return connection;
  }
  std::size_t Reserved() { return world_.memory().reserved(MemoryConsumer::kEtcd); }
  /// Lets another request wait for so long, which makes memory short.
  void WaitForAll(Duration time) {
    runtime::Reservation all(world_, MemoryConsumer::kSql);
    runtime::Scope scope;
    scope.Spawn(Await(all.Admit(kBudget, world_.Now() + time)));
    world_.executor().RunFor(time);
  }
  static runtime::Task<void> Await(runtime::Task<Status> task) {
    std::ignore = co_await std::move(task);
  }

  test::TestWorld world_;
  GrpcMethods methods_;
  int started_ = 0;
  int disconnects_ = 0;
  std::size_t reply_bytes_ = 2;
  ServerShared shared_{
      world_, {.consumer = MemoryConsumer::kEtcd}, methods_, [this](const HttpRequest&) {
        ++started_;
        return Reply(HttpResponse{.body = std::string(reply_bytes_, 'r')});
      }};
  runtime::Reservation others_{world_, MemoryConsumer::kSql};
};

// A body is reserved when it is announced, and is not read while there is no memory for it.
TEST_F(ServerMemory, BodyWaitsInTheSocket) {
  others_.Resize(kBudget * 3 / 4);
  const auto large = Http1();
  large->OnInput(Head(kBodyBytes));
  world_.executor().RunFor(1s);
  EXPECT_FALSE(large->wants_input());
  EXPECT_EQ(Reserved(), 0U);

  const auto small = Http1();
  small->OnInput(Head(1) + "x");
  EXPECT_TRUE(Drain(*small).starts_with("HTTP/1.1 200"));

  others_.Resize(0);
  world_.executor().RunFor(1s);
  EXPECT_TRUE(large->wants_input());
  EXPECT_GE(Reserved(), 4 * kBodyBytes);
  large->OnInput(std::string(kBodyBytes, 'x'));
  EXPECT_TRUE(Drain(*large).starts_with("HTTP/1.1 200"));
  EXPECT_EQ(Reserved(), 0U);
}

// A refused request never reaches its handler, and its connection serves the next one.
TEST_F(ServerMemory, RefusedBodyIsSkipped) {
  others_.Resize(kBudget * 3 / 4);
  const auto connection = Http1();
  connection->OnInput(Head(kBodyBytes));
  world_.executor().RunFor(11s);
  connection->OnInput(std::string(kBodyBytes, 'x'));
  const std::string refusal = Drain(*connection);
  EXPECT_TRUE(refusal.starts_with("HTTP/1.1 503") && refusal.contains("retry-after: 1")) << refusal;
  EXPECT_EQ(started_, 0);
  connection->OnInput(Head(1) + "x");
  EXPECT_TRUE(Drain(*connection).starts_with("HTTP/1.1 200"));
}

TEST_F(ServerMemory, RequestBeyondTheBudgetRunsAlone) {
  const auto connection = Http1();
  connection->OnInput(Head(2 * kBudget));
  connection->OnInput(std::string(2 * kBudget, 'x'));
  EXPECT_TRUE(Drain(*connection).starts_with("HTTP/1.1 200"));
}

// Clients that send half a request, or take no reply, are disconnected only when memory is short.
TEST_F(ServerMemory, StalledClientsAreDisconnected) {
  reply_bytes_ = 150'000;
  const auto sender = Http1();
  sender->OnInput(Head(kBodyBytes) + "half");
  const auto reader = Http1();
  reader->OnInput(Head(0));
  const auto caller = Http2();
  caller->OnInput(LargeCall(1).substr(0, 20'000));
  EXPECT_GE(Reserved(), (8 * kBodyBytes) + reply_bytes_);
  world_.executor().RunFor(8s);
  EXPECT_EQ(disconnects_, 0);
  WaitForAll(2s);
  EXPECT_EQ(disconnects_, 3);
}

// Equal replies count once, until the last client has read its own.
TEST_F(ServerMemory, EqualRepliesCountOnce) {
  reply_bytes_ = 150'000;
  const std::array clients = {Http1(), Http1(), Http1()};
  for (const auto& client : clients) client->OnInput(Head(0));
  for (const auto& client : clients) {
    EXPECT_GE(Reserved(), reply_bytes_);
    EXPECT_LT(Reserved(), reply_bytes_ + 2000);
    EXPECT_TRUE(Drain(*client).ends_with("\r\n\r\n" + std::string(reply_bytes_, 'r')));
  }
  EXPECT_EQ(Reserved(), 0U);
}

TEST_F(ServerMemory, AllStalledReceiversOfASharedReplyAreDisconnected) {
  reply_bytes_ = 150'000;
  const std::array clients = {Http1(), Http1(), Http1()};
  for (const auto& client : clients) client->OnInput(Head(0));
  world_.executor().RunFor(8s);
  EXPECT_EQ(disconnects_, 0);
  WaitForAll(2s);
  EXPECT_EQ(disconnects_, 3);
}

TEST_F(ServerMemory, MessagesShareABodyOnlyIfItIsEqual) {
  std::string value;
  for (int i = 0; i < 5000; ++i) value += std::to_string(i);
  runtime::SharedMessages& messages = world_.memory().messages();
  const runtime::SharedMessage first = messages.Share("id=10" + value + "nonce=10");
  const auto shares = [&](const std::string& bytes) {
    const runtime::SharedMessage message = messages.Share(bytes);
    EXPECT_EQ(message.ToString(), bytes);
    return message.body == first.body;
  };
  EXPECT_TRUE(shares("id=9" + value + "nonce=11"));
  EXPECT_TRUE(shares("id=11" + value + "nonce=1000"));
  value[value.size() / 2] = 'x';
  EXPECT_FALSE(shares("id=10" + value + "nonce=10"));
}

TEST_F(ServerMemory, ManyMessagesWithEqualEndsAreAllShared) {
  runtime::SharedMessages& messages = world_.memory().messages();
  const std::string padding(3000, 'p');
  const auto share = [&](std::size_t i) {
    return messages.Share(padding + std::to_string(i) + padding);
  };
  std::vector<runtime::SharedMessage> first(200);
  for (std::size_t i = 0; i < first.size(); ++i) first[i] = share(i);
  for (std::size_t i = 0; i < first.size(); ++i) EXPECT_EQ(share(i).body, first[i].body) << i;
}

runtime::Task<void> EncodeTwice(runtime::World* world, std::string* order, char name) {
  for (int i = 0; i < 2; ++i) {
    co_await world->memory().messages().Pace(world->executor(), std::size_t{8} << 20);
    *order += name;
  }
}

TEST_F(ServerMemory, PacedReceiversTakeTurns) {
  std::string order;
  runtime::Scope staying, leaving;
  for (const char name : {'a', 'b', 'x', 'c'})
    (name == 'x' ? leaving : staying).Spawn(EncodeTwice(&world_, &order, name));
  EXPECT_EQ(order, "a");
  leaving.Cancel();
  world_.executor().RunFor(1s);
  EXPECT_EQ(order, "aabcbc");
}

// A call that waits for memory does not hold up the small ones on its connection.
TEST_F(ServerMemory, SmallCallPassesOneThatWaits) {
  others_.Resize(kBudget * 3 / 4);
  const auto connection = Http2();
  connection->OnInput(LargeCall(1) + test::UnaryFrames(3, "/t.T/Size", "x"));
  world_.executor().RunFor(1s);
  EXPECT_EQ(started_, 1);
  others_.Resize(0);
  world_.executor().RunFor(1s);
  EXPECT_EQ(started_, 2);
  EXPECT_GE(Reserved(), kBodyBytes);  // the reply
  Drain(*connection);
  EXPECT_EQ(connection->open_calls(), 0U);
  EXPECT_EQ(Reserved(), 0U);
}

// Waiting calls buffer a quarter of the budget at most. The others are refused at once.
TEST_F(ServerMemory, WaitingCallsAreBounded) {
  others_.Resize(kBudget * 3 / 4);
  const auto connection = Http2();
  for (std::uint32_t i = 0; i < 20; ++i) connection->OnInput(LargeCall((2 * i) + 1));
  Drain(*connection);
  EXPECT_EQ(connection->open_calls(), kBudget / 4 / kBodyBytes);
  world_.executor().RunFor(11s);
  Drain(*connection);
  EXPECT_EQ(connection->open_calls(), 0U);
  EXPECT_EQ(started_, 0);
  EXPECT_EQ(world_.memory().pool()->charged(MemoryConsumer::kEtcd), 0U);
}

}  // namespace
}  // namespace coterie::net
