// Connections between nodes on a reactor that is busy. Simulated work takes no time, so this uses
// real sockets.

#include <gtest/gtest.h>
#include <unistd.h>

#include <chrono>
#include <filesystem>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "node/host/transport.h"
#include "runtime/real/real_world.h"
#include "security/credentials.h"
#include "security/testing/certificates.h"

namespace coterie::node {
namespace {

using runtime::BlockOn;
using runtime::Task;
using security::Demand;

constexpr int kBusyTasks = 1000;
constexpr std::size_t kLargeBytes = std::size_t{1} << 20;

Task<Result<std::string>> LargeReply() { co_return std::string(kLargeBytes, 'r'); }

class BusyReactorTest : public ::testing::Test {
 protected:
  ~BusyReactorTest() override { std::filesystem::remove_all(certs_); }

  void UseCertificates(Demand tls) {
    const std::int64_t now = world_->WallNow().latest_ns / 1'000'000'000;
    const std::int64_t until = now + security::testing::kHour;
    const auto authority = security::MakeAuthority("ours", now, until).value();
    const auto role = security::Role::kNode;
    const auto own = security::Issue(authority, {.name = "n", .role = role, .until_s = until}, now);
    BlockOn(*world_,
            security::testing::Store(world_.get(), certs_, {authority.certificate, own.value()}));
    auto loading = security::Credentials::Load(world_.get(), {.certs = certs_, .tls = tls}, role);
    credentials_ = BlockOn(*world_, std::move(loading)).value();
  }

  void StartNodes() {
    std::vector<MemberConfig> members;
    std::vector<std::shared_ptr<runtime::Listener>> listeners;
    for (std::uint64_t id = 1; id <= 2; ++id) {
      listeners.emplace_back(world_->network().Listen({"127.0.0.1", 0}).value());
      members.push_back({NodeId(id), "n" + std::to_string(id), listeners.back()->local(), {}});
    }
    for (std::size_t index = 0; index < members.size(); ++index) {
      Transport& node = *nodes_.emplace_back(
          std::make_unique<Transport>(*world_, members[index].id, 1, members, Transport::Limits{}));
      node.SetCredentials(credentials_.get());
      node.OnMessage(FrameType::kRaft, [this](NodeId, std::string_view body) {
        if (body == "heartbeat") arrived_ = true;
      });
      node.OnCall(Method::kReadIndex,
                  [](NodeId, const std::string&, Instant) { return LargeReply(); });
      node.Start(listeners[index]);
    }
  }

  void StartBusyNodes() {
    StartNodes();
    BlockOn(*world_, SendUntilHeard());
    EXPECT_TRUE(std::exchange(arrived_, false)) << "the nodes connect";
    for (int task = 0; task < kBusyTasks; ++task) scope_.Spawn(Work());
  }

  void SendHeartbeatBehindEntries() {
    nodes_[0]->Send(NodeId(2), FrameType::kRaft, std::string(kLargeBytes, 'e'));
    nodes_[0]->Send(NodeId(2), FrameType::kRaft, "heartbeat");
  }

  void CallForLargeReply() { scope_.Spawn(AwaitLargeReply()); }

  /// Whether it arrives before each busy task has had one step.
  bool ArrivesWithinOneRound() {
    world_->RunUntil(&arrived_);
    return arrived_ && steps_ < kBusyTasks;
  }

 private:
  Task<void> AwaitLargeReply() {
    const auto reply =
        co_await nodes_[0]->Call(NodeId(2), Method::kReadIndex, {}, world_->Now() + 600s);
    arrived_ = reply && reply->size() == kLargeBytes;
  }

  Task<void> SendUntilHeard() {
    for (int attempt = 0; attempt < 1200 && !arrived_; ++attempt) {
      nodes_[0]->Send(NodeId(2), FrameType::kRaft, "heartbeat");
      co_await runtime::Sleep(world_->executor(), 50ms);
    }
    co_await runtime::Sleep(world_->executor(), 50ms);  // the last of them arrives too
  }

  Task<void> Work() {
    for (;;) {
      co_await runtime::Yield(world_->executor());
      const auto until = std::chrono::steady_clock::now() + 1ms;
      while (std::chrono::steady_clock::now() < until) {
      }
      if (++steps_ == kBusyTasks) world_->Stop();
    }
  }

  const std::string certs_ = ::testing::TempDir() + "coterie_busy_" + std::to_string(::getpid());
  const std::unique_ptr<runtime::RealWorld> world_ = runtime::RealWorld::Create().value();
  std::shared_ptr<security::Credentials> credentials_;
  std::vector<std::unique_ptr<Transport>> nodes_;
  bool arrived_ = false;
  int steps_ = 0;
  runtime::Scope scope_;
};

TEST_F(BusyReactorTest, PlainText) {
  StartBusyNodes();
  SendHeartbeatBehindEntries();
  EXPECT_TRUE(ArrivesWithinOneRound());
}

TEST_F(BusyReactorTest, Tls) {
  UseCertificates(Demand::kRequired);
  StartBusyNodes();
  SendHeartbeatBehindEntries();
  EXPECT_TRUE(ArrivesWithinOneRound());
}

TEST_F(BusyReactorTest, PlainTextWhereTlsIsOptional) {
  UseCertificates(Demand::kOptional);
  StartBusyNodes();
  SendHeartbeatBehindEntries();
  EXPECT_TRUE(ArrivesWithinOneRound());
}

TEST_F(BusyReactorTest, LargeReplyReachesItsCaller) {
  StartBusyNodes();
  CallForLargeReply();
  EXPECT_TRUE(ArrivesWithinOneRound());
}

}  // namespace
}  // namespace coterie::node
