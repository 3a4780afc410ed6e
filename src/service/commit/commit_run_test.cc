#include "service/commit/commit_run.h"

#include <gtest/gtest.h>

#include "node/testing/node_cluster.h"
#include "txn/commit_protocol.h"

namespace coterie::node {
namespace {

/// The log as a write finds it that was overtaken by the end of the transaction.
class EndedRecords final : public CommitRecords {
 public:
  explicit EndedRecords(commit::Record record) : record_(std::move(record)) {
    record_.add_chosen()->set_yes(false);
    record_.set_ended_ms(1);
  }
  runtime::Task<Result<commit::Record>> Change(std::string, Edit, Instant, Also) override {
    co_return record_;
  }
  runtime::Task<Result<commit::Record>> Find(std::string, Instant) override { co_return record_; }
  runtime::Task<Result<Begun>> Begin(commit::Record, Instant) override { co_return Begun{record_}; }
  runtime::Task<Result<std::vector<commit::Record>>> List(bool, std::string, std::size_t,
                                                          Instant) override {
    co_return std::vector{record_};
  }
  runtime::Task<Status> Forget(std::vector<std::string>, Instant) override { co_return Ok(); }

 private:
  commit::Record record_;
};

runtime::Task<Result<commit::Record>> VoteAfterTheEnd(runtime::World* world) {
  commit::Record record;
  record.set_protocol(static_cast<std::uint32_t>(txn::CommitProtocol::kPaxos));
  record.set_ballot(1);
  record.add_participants();
  record.add_participants();
  std::size_t calls = SIZE_MAX;  // so no participant is called, and both votes time out
  CommitRun run({.world = *world,
                 .records = std::make_shared<EndedRecords>(record),
                 .transaction = "k/t",
                 .ask = {},
                 .calls = calls},
                record);
  runtime::Scope scope;
  scope.Spawn(run.Drive());
  co_await runtime::Sleep(world->executor(), 1s);
  co_return run.Seen();
}

// One "no" decides a Paxos commit, so it can end while the other votes are still being written.
TEST(CommitRun, AVoteThatIsWrittenAfterTheEndIsDropped) {
  testing::NodeCluster cluster(1, 1);
  cluster.StartAll();
  cluster.AwaitLeader();
  const auto seen = cluster.Run<commit::Record>(
      NodeId(1), [](Node& node) { return VoteAfterTheEnd(&node.world()); });
  ASSERT_TRUE(seen) << Describe(seen.error());
  EXPECT_EQ(DecisionOf(*seen), atomic_commit::Decision::kAbort);
}

}  // namespace
}  // namespace coterie::node
