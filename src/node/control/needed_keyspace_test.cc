// Keyspaces that are made when somebody first needs them.

#include "node/control/needed_keyspace.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <string>

#include "placement/test_map.h"
#include "runtime/sim/simulation.h"

namespace coterie::node {
namespace {

using runtime::Task;

/// Makes keyspaces slowly, and refuses to at first.
class SlowControl final : public Control {
 public:
  explicit SlowControl(runtime::Executor& executor) : executor_(executor), changed_(executor) {
    for (const std::uint64_t id : {1, 2, 3}) placement::testing::AddNode(known, id);
  }
  placement::ClusterMap known;
  Duration takes{};
  int refusals = 0;

  placement::ClusterMapPtr map() const override {
    return std::make_shared<const placement::ClusterMap>(known);
  }
  runtime::Notification& changed() override { return changed_; }
  Task<Status> CreateKeyspace(keyspace::Promise promise, Instant) override {
    co_await runtime::Sleep(executor_, takes);
    if (refusals-- > 0) co_return Fail(ErrorCode::kTooFewNodes);
    known.keyspaces[promise.name].promise = promise;
    co_return Ok();
  }
  Task<Status> DropKeyspace(std::string, Instant) override { co_return Ok(); }
  Task<Result<NodeId>> AddNode(placement::NodeInfo, Instant) override { co_return NodeId(); }
  Task<Status> DrainNode(NodeId, Instant) override { co_return Ok(); }
  Task<Status> RemoveNode(NodeId, Instant) override { co_return Ok(); }
  Task<Status> ReportReplica(ShardId, Epoch, NodeId, Instant) override { co_return Ok(); }

 private:
  runtime::Executor& executor_;
  runtime::Notification changed_;
};

class NeededKeyspace : public ::testing::Test {
 protected:
  Status MakeWithin(Duration patience) {
    const Instant deadline = sim_.executor().Now() + patience;
    return sim_.BlockOn(
        MakeNeededKeyspace(&sim_.executor(), &control_, {.name = "needed"}, deadline));
  }
  std::uint32_t Copies() { return control_.known.keyspaces.at("needed").promise.replicas; }

  runtime::Simulation sim_{{.seed = 1}};
  SlowControl control_{sim_.executor()};
};

// One that is made at the last moment is there all the same.
TEST_F(NeededKeyspace, MayTakeAllTheTimeThereIs) {
  control_.takes = 990ms;
  EXPECT_TRUE(MakeWithin(1s).has_value());
  EXPECT_EQ(Copies(), 3u);
}

TEST_F(NeededKeyspace, IsAskedForUntilItCanBeMade) {
  control_.known.nodes.at(NodeId(2)).draining = true;
  control_.refusals = 3;
  EXPECT_TRUE(MakeWithin(1s).has_value());
  EXPECT_EQ(Copies(), 2u);
}

TEST_F(NeededKeyspace, IsRefusedInTheEnd) {
  control_.refusals = 100;
  const Status made = MakeWithin(1s);
  ASSERT_FALSE(made.has_value());
  EXPECT_EQ(made.error().code, ErrorCode::kTooFewNodes);
}

}  // namespace
}  // namespace coterie::node
