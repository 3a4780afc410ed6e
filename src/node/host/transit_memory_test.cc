// What is on its way between two nodes counts in their memory budgets.

#include "node/host/transit_memory.h"

#include <gtest/gtest.h>

#include <array>
#include <string>
#include <vector>

#include "node/host/transport.h"
#include "runtime/sim/simulation.h"

namespace coterie::node {
namespace {

class MemoryInTransit : public ::testing::Test {
 protected:
  static constexpr std::size_t kMiB = std::size_t{1} << 20;
  struct End {
    runtime::NodeHandle handle;
    runtime::World* world = nullptr;
    Transport* transport = nullptr;
    runtime::Scope* scope = nullptr;
  };

  MemoryInTransit() {
    for (std::uint64_t id = 1; id <= 2; ++id) {
      const std::string host = "10.0.0." + std::to_string(id);
      members_.push_back({NodeId(id), "n" + std::to_string(id), {host, 7071}});
      ends_[id - 1].handle = sim_.AddNode(members_.back().name, host);
    }
    for (std::size_t i = 0; i < 2; ++i) {
      sim_.Start(ends_[i].handle, [this, i](runtime::World& world) { return Main(i, &world); });
    }
    sim_.RunFor(2s);
  }

  runtime::Task<void> Main(std::size_t index, runtime::World* world) {
    world->memory().pool()->SetLimit(16 * kMiB);
    Transport transport(*world, members_[index].id, 1, members_, {});
    transport.OnMessage(FrameType::kRaft, [this](NodeId, std::string_view body) {
      ++messages_;
      EXPECT_GE(Charged(1), body.size());
    });
    transport.OnCall(Method::kTables, [this, world](NodeId, const std::string&, Instant deadline) {
      return Hold(world, deadline);
    });
    auto listener = world->network().Listen(members_[index].peer);
    COT_ASSERT(listener.has_value());
    transport.Start(std::move(*listener));
    runtime::Scope scope;
    ends_[index] = {ends_[index].handle, world, &transport, &scope};
    co_await runtime::Sleep(world->executor(), std::chrono::hours(1));
  }
  runtime::Task<Result<std::string>> Hold(runtime::World* world, Instant until) {
    ++served_;
    co_await runtime::SleepUntil(world->executor(), until);
    co_return std::string();
  }
  runtime::Task<void> Forward(std::size_t bytes) {
    const Instant deadline = ends_[0].world->Now() + 60s;
    const auto reply = co_await ends_[0].transport->Call(NodeId(2), Method::kTables,
                                                         std::string(bytes, 'x'), deadline);
    if (!reply) errors_.push_back(reply.error());
  }
  /// Returns once the request is being served, or was refused.
  void ForwardOne(std::size_t bytes) {
    const std::size_t before = served_ + errors_.size();
    ends_[0].scope->Spawn(Forward(bytes));
    ASSERT_TRUE(sim_.RunUntil([&] { return served_ + errors_.size() > before; }, 10s));
  }
  std::size_t Charged(std::size_t index) const {
    return ends_[index].world->memory().pool()->charged(runtime::MemoryConsumer::kReplication);
  }

  std::vector<MemberConfig> members_;
  std::array<End, 2> ends_;
  std::size_t messages_ = 0;
  std::size_t served_ = 0;
  std::vector<Error> errors_;
  runtime::Simulation sim_{{.seed = 3}};
};

TEST_F(MemoryInTransit, IsChargedInSteps) {
  constexpr std::size_t kStep = TransitMemory::kStepBytes;
  TransitMemory memory(ends_[0].world->memory());
  {
    TransitMemory::Held held(memory, kStep - 1);
    EXPECT_EQ(Charged(0), 0U);
    held.Resize((2 * kStep) + 1);
    EXPECT_EQ(Charged(0), 2 * kStep);
    held.Resize((2 * kStep) - 1);
    EXPECT_EQ(Charged(0), 2 * kStep);
  }
  EXPECT_EQ(Charged(0), 0U);
}

// Raft's messages are counted, and delivered even though they exceed both budgets.
TEST_F(MemoryInTransit, QueuedMessagesCountUntilTheyAreDelivered) {
  const std::string message(4 * kMiB, 'x');
  for (int i = 0; i < 5; ++i) ends_[0].transport->Send(NodeId(2), FrameType::kRaft, message);
  EXPECT_EQ(Charged(0), 20 * kMiB);
  ASSERT_TRUE(sim_.RunUntil([&] { return messages_ == 5; }, 10s));
  EXPECT_TRUE(sim_.RunUntil([&] { return Charged(0) == 0 && Charged(1) == 0; }, 10s));
}

TEST_F(MemoryInTransit, OnlyLargeForwardedRequestsAreRefused) {
  ForwardOne(32 * kMiB);  // twice the budget, but alone
  ASSERT_EQ(served_, 1U);
  ForwardOne(kMiB);
  ASSERT_EQ(errors_.size(), 1U);
  EXPECT_EQ(errors_[0].code, ErrorCode::kOverloaded);
  EXPECT_EQ(errors_[0].outcome, Outcome::kNotApplied);
  ForwardOne(1000);
  EXPECT_EQ(served_, 2U);
  ends_[1].world->memory().pool()->SetLimit(1024 * kMiB);
  ForwardOne(kMiB);
  EXPECT_EQ(served_, 3U);
}

}  // namespace
}  // namespace coterie::node
