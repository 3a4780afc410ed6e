// Claims: a service is called again only where that cannot do harm, says how often, and is left
// alone while it fails; URLs that nodes cannot call are refused, and secrets in them not repeated.
#include "net/outgoing.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "door/common/acceptor.h"
#include "runtime/sim/simulation.h"
#include "runtime/sync.h"

namespace coterie::net {
namespace {

using runtime::Task;
using runtime::World;

class OutgoingTest : public testing::Test {
 protected:
  void SetUp() override {
    sim_.Start(server_, [this](World& world) { return Serve(this, &world); });
    sim_.RunFor(10ms);
  }
  static Task<void> Serve(OutgoingTest* test, World* world) {
    auto listener = world->network().Listen({"10.0.0.1", 80});
    COT_ASSERT(listener.has_value());
    const GrpcMethods methods;
    HttpServer server(*world, HttpLimits{}, methods, [test, world](HttpRequest request) {
      return test->Handle(world, std::move(request));
    });
    door::Acceptor acceptor(*world, "http", server);
    acceptor.Serve(std::move(*listener));
    runtime::Notification never(world->executor());
    co_await never.Wait();
  }
  Task<HttpResponse> Handle(World* world, HttpRequest request) {
    seen_.push_back(std::move(request));
    if (silent_ || std::exchange(silent_once_, false))
      co_await runtime::Sleep(world->executor(), std::chrono::hours(1));
    const bool fails = failures_ > 0;
    failures_ -= fails;
    co_return HttpResponse{.status = fails ? 503 : 200, .body = "{}"};
  }
  std::string Header(std::size_t request, std::string_view name) const {
    const Headers& headers = seen_.at(request).headers;
    const auto found =
        std::ranges::find(headers, name, &std::pair<std::string, std::string>::first);
    return found == headers.end() ? "" : found->second;
  }

  /// On the client's machine, whose way out lives as long as the test.
  void Call(std::string method, std::string key, Duration patience) {
    OutgoingRequest request{.to = ParseHttpUrl("http://10.0.0.1/x").value()};
    request.method = std::move(method);
    request.key = std::move(key);
    request.hedge_after = hedge_after_;
    answer_.reset();
    wanted_.push_back({std::move(request), patience});
    if (!running_) sim_.Start(client_, [this](World& world) { return Client(this, &world); });
    running_ = true;
    ASSERT_TRUE(sim_.RunUntil([&] { return answer_.has_value(); }, 100s));
  }
  static Task<void> Client(OutgoingTest* test, World* world) {
    Outgoing outgoing(*world, nullptr);
    for (;;) {
      while (test->wanted_.empty()) co_await runtime::Sleep(world->executor(), 1ms);
      auto [request, patience] = std::move(test->wanted_.back());
      test->wanted_.pop_back();
      test->answer_ =
          co_await outgoing.Call(std::move(request), {.max_attempts = 4}, world->Now() + patience);
      test->breakers_ = outgoing.breakers();
    }
  }

  runtime::Simulation sim_{{.seed = 3}};
  runtime::NodeHandle server_ = sim_.AddNode("server", "10.0.0.1");
  runtime::NodeHandle client_ = sim_.AddNode("client", "10.0.0.2");
  std::vector<HttpRequest> seen_;
  int failures_ = 0;
  bool silent_ = false;
  bool silent_once_ = false;
  Duration hedge_after_{};
  bool running_ = false;
  std::vector<std::pair<OutgoingRequest, Duration>> wanted_;
  std::optional<Result<HttpAnswer>> answer_;
  std::vector<Outgoing::Breaker> breakers_;
};

TEST_F(OutgoingTest, TriesAgainWithTheSameKeyAndLessTime) {
  failures_ = 2;
  Call("POST", "k/1", 10s);
  ASSERT_TRUE(*answer_);
  EXPECT_EQ((*answer_)->status, 200);
  ASSERT_EQ(seen_.size(), 3u);
  EXPECT_EQ(Header(0, "idempotency-key"), "\"k/1\"");
  EXPECT_EQ(Header(2, "idempotency-key"), "\"k/1\"");
  EXPECT_EQ(Header(0, "coterie-attempt"), "");
  EXPECT_EQ(Header(2, "coterie-attempt"), "3");
  EXPECT_EQ(Header(0, "coterie-timeout-ms"), "10000");
  EXPECT_LT(std::stoi(Header(2, "coterie-timeout-ms")), 9900);
}

TEST_F(OutgoingTest, WhoIsSlowIsAskedOnceMoreIfThatDoesNoHarm) {
  hedge_after_ = 100ms;
  Call("POST", "k/1", 10s);
  EXPECT_EQ(seen_.size(), 1u);
  silent_once_ = true;
  const Instant begun = sim_.Now();
  Call("POST", "k/2", 10s);
  EXPECT_EQ((*answer_)->status, 200);
  EXPECT_LT(sim_.Now() - begun, 1s);
  ASSERT_EQ(seen_.size(), 3u);
  EXPECT_EQ(Header(2, "idempotency-key"), "\"k/2\"");
  silent_once_ = true;
  Call("POST", "", 1s);
  EXPECT_FALSE(*answer_);
  EXPECT_EQ(seen_.size(), 4u);
}

TEST_F(OutgoingTest, WhatMayHaveHappenedIsNotRepeatedWithoutAKey) {
  failures_ = 1;
  Call("POST", "", 10s);
  EXPECT_EQ((*answer_)->status, 503);
  EXPECT_EQ(seen_.size(), 1u);
  failures_ = 1;
  Call("GET", "", 10s);
  EXPECT_EQ((*answer_)->status, 200);
  silent_ = true;
  Call("POST", "", 1s);
  ASSERT_FALSE(*answer_);
  EXPECT_EQ(answer_->error().outcome, Outcome::kUnknown);
  EXPECT_EQ(seen_.size(), 4u);
}

TEST_F(OutgoingTest, WhoFailsIsLeftAloneForAWhile) {
  failures_ = 1000;
  for (int i = 0; i < 20; ++i) Call("POST", "", 1s);
  ASSERT_EQ(breakers_.size(), 1u);
  EXPECT_EQ(breakers_[0].state, resilience::CircuitBreaker::State::kOpen);
  const std::size_t seen = seen_.size();
  Call("POST", "", 1s);
  ASSERT_FALSE(*answer_);
  EXPECT_EQ(answer_->error().code, ErrorCode::kLeftAlone);
  EXPECT_EQ(answer_->error().outcome, Outcome::kNotApplied);
  EXPECT_EQ(seen_.size(), seen);
  failures_ = 0;
  sim_.RunFor(8s);
  for (int i = 0; i < 5; ++i) Call("POST", "", 1s);
  EXPECT_EQ(breakers_[0].state, resilience::CircuitBreaker::State::kClosed);
}

TEST(HttpUrl, NamesAMachineAndNoSecrets) {
  const auto good = ParseHttpUrl("https://[::1]:8443/a?b=c");
  ASSERT_TRUE(good);
  EXPECT_TRUE(good->tls);
  EXPECT_EQ(good->address, (runtime::Address{"::1", 8443}));
  EXPECT_EQ(good->path, "/a?b=c");
  EXPECT_EQ(ParseHttpUrl("https://shop/").value().address, (runtime::Address{"shop", 443}));
  EXPECT_EQ(ParseHttpUrl("http://127.0.0.1").value().address.port, 80);
  for (const std::string url :
       {"ftp://127.0.0.1/", "http://", "http://sh%op/", "http://127.1/", "http://.shop/",
        "http://127.0.0.1:0/", "http://127.0.0.1/ x", "http://me:hunter2@127.0.0.1/",
        "http://127.0.0.1/?a=1&Token=hunter2"}) {
    const auto bad = ParseHttpUrl(url);
    ASSERT_FALSE(bad) << url;
    EXPECT_EQ(bad.error().message.find("hunter2"), std::string::npos) << bad.error().message;
  }
}

}  // namespace
}  // namespace coterie::net
