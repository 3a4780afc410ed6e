// Pipelines that write, at the leader and through a follower.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "model/redis/commands/mutants.h"
#include "service/redis/forwarded_jobs.h"
#include "service/redis/raft.h"
#include "service/redis/testing/fixture.h"

namespace coterie::redis {
namespace {

class PipelineJobs : public OrderedTest {
 protected:
  struct Sent {
    std::shared_ptr<redis::Pipeline> pipeline = std::make_shared<redis::Pipeline>();
    std::optional<std::string> replies;
    runtime::Scope scope;
  };

  PipelineJobs() {
    UseModel(KeyModel::kPacked);
    replica.Apply(kv::EncodeSwitchToRedisModel());
    replica.mutable_status().self = NodeId(2);
    replica.mutable_status().leading = false;
    follower.call_node = std::bind_front(&PipelineJobs::CallLeader, this);
  }
  void TearDown() override { ordered::active_mutant = ordered::Mutant::kNone; }

  std::unique_ptr<Sent> Send(ordered::RaftJobs& to, const std::vector<std::string>& lines) {
    auto sent = std::make_unique<Sent>();
    sent->pipeline->context.deadline = world.Now() + Duration(5s);
    for (const std::string& line : lines) {
      const OwnedWords words = Split(line);
      sent->pipeline->Add(*FindCommand(words[0]),
                          std::vector<std::string_view>(words.begin(), words.end()));
    }
    sent->scope.Spawn(Submit(&to, sent.get()));
    Pass(3ms);
    return sent;
  }
  void Pass(Duration time) {
    world.executor().Settle();
    world.executor().Advance(time);
  }
  void CommitHeld() {
    node.Release();
    Pass(30ms);
  }

  bool loses_replies = false;
  FakeNode replica{world};
  ordered::Cursors cursors{world.random()};
  ordered::Scripting scripting{world, {}};
  ordered::RaftJobs leader{world, cursors, scripting, [this] { return &node; }, {}};
  ordered::RaftJobs follower{world, cursors, scripting, [this] { return &replica; }, {}};

 private:
  static runtime::Task<void> Submit(ordered::RaftJobs* to, Sent* sent) {
    co_await to->SubmitPipeline(sent->pipeline);
    sent->replies = sent->pipeline->out();
  }
  runtime::Task<Result<std::string>> CallLeader(NodeId, std::string request, Instant) {
    auto serving = leader.ServeForwarded(std::move(request), RequestAccount());
    std::string replies = co_await std::move(serving);
    if (loses_replies) co_return FailUnknown(ErrorCode::kTimedOut, "the connection broke");
    co_return replies;
  }
};

TEST_F(PipelineJobs, IsOneEntryAndRepliesAfterItsCommit) {
  for (ordered::RaftJobs* const to : {&leader, &follower}) {
    Do("DEL n");
    node.proposed.clear();
    node.hold_proposals = true;
    const auto sent = Send(*to, {"INCR n", "GET n", "INCR n"});
    EXPECT_EQ(sent->replies, std::nullopt);
    EXPECT_EQ(Do("GET n"), "(nil)");
    CommitHeld();
    EXPECT_EQ(sent->replies, ":1\r\n$1\r\n1\r\n:2\r\n");
    EXPECT_EQ(node.proposed.size(), 1U);
  }
}

TEST_F(PipelineJobs, ALostOneKeepsNoReply) {
  node.hold_proposals = true;
  const auto local = Send(leader, {"INCR n", "INCR n"});
  const auto forwarded = Send(follower, {"INCR n", "INCR n"});
  PutAsEtcd("n", "10");
  CommitHeld();
  EXPECT_EQ(local->replies, "");
  EXPECT_EQ(forwarded->replies, ":11\r\n:12\r\n");
  EXPECT_EQ(Do("GET n"), "\"12\"");
}

TEST_F(PipelineJobs, AnUnknownOutcomeFailsEachCommandAndMayStillCommit) {
  node.propose_error = Error{ErrorCode::kTimedOut, Outcome::kUnknown, "in the log"};
  const auto sent = Send(leader, {"INCR n", "INCR n"});
  const std::string error = ordered::Encoded(*node.propose_error, 2);
  EXPECT_EQ(sent->replies, error + error);
  EXPECT_EQ(Do("GET n"), "(nil)");
  ASSERT_EQ(node.proposed.size(), 1U);
  node.Apply(node.proposed.back());
  EXPECT_EQ(Do("GET n"), "\"2\"");
}

TEST_F(PipelineJobs, ReceiptsOfSeveralBatchesReplaceTheLeadersReply) {
  std::vector<std::string> lines;
  std::string expected;
  for (int i = 1; i <= 60; ++i) {
    lines.push_back(fmt::format("SET k{} {}", i, std::string(12'000, 'v')));
    lines.emplace_back("INCR n");
    expected += fmt::format("+OK\r\n:{}\r\n", i);
  }
  loses_replies = true;
  const auto sent = Send(follower, lines);
  EXPECT_EQ(sent->replies, std::nullopt);
  EXPECT_GT(node.proposed.size(), 1U);
  for (const std::string& command : node.proposed) replica.Apply(command);
  Pass(500ms);
  EXPECT_EQ(sent->replies, expected);
}

TEST_F(PipelineJobs, AForwardedOneWithLargeRepliesRunsEachCommandOnce) {
  const std::string value(200'000, 'v');
  Do("SET long " + value);
  const auto sent = Send(follower, {"INCR n", "GET long", "GET long", "INCR n"});
  EXPECT_TRUE(sent->replies ==
              fmt::format(":1\r\n$200000\r\n{0}\r\n$200000\r\n{0}\r\n:2\r\n", value));
}

TEST_F(PipelineJobs, TravelsAsTheJobsOfItsCommands) {
  const auto sent = Send(leader, {"SET k v", "INCR n"});
  const Instant now = world.Now();
  const ordered::JobOrigin origin{.node = NodeId(2), .request = 7, .term = Term(3)};
  const ordered::Job job{.protocol = 3, .deadline = now + Duration(1s), .pipeline = sent->pipeline};
  const std::string request = EncodeForwardedJobs(origin, "", {}, std::span(&job, 1), now);
  const auto jobs = ordered::DecodeForwardedJobs(request, now);
  ASSERT_TRUE(jobs);
  EXPECT_EQ(jobs->jobs.size(), 2U);
  EXPECT_EQ(EncodeForwardedJobs(origin, "", {}, jobs->jobs, now), request);
  for (std::size_t size = 0; size <= request.size(); ++size) {
    const std::string cut = request.substr(0, size);
    const auto whole =
        ordered::DecodeForwardedPipeline(cut, now, std::make_shared<redis::Pipeline>());
    ASSERT_EQ(whole.has_value(), ordered::DecodeForwardedJobs(cut, now).has_value()) << size;
    if (!whole) continue;
    EXPECT_EQ(EncodeForwardedJobs(*whole->origin, "", {}, std::span(&*whole, 1), now), cut);
  }
}

TEST_F(PipelineJobs, MutantsOfTheHeldReplyDie) {
  using ordered::Mutant;
  for (const auto mutant :
       {Mutant::kNone, Mutant::kReplyBeforeCommit, Mutant::kReplyToUncommittedRead}) {
    ordered::active_mutant = mutant;
    node.hold_proposals = true;
    const auto writer = Send(leader, {"SET k lost"});
    const auto reader = Send(leader, {"SET k other NX GET"});
    PutAsEtcd("k", "committed");
    CommitHeld();
    EXPECT_EQ(reader->replies, mutant == Mutant::kNone ? "" : "$4\r\nlost\r\n");
  }
}

}  // namespace
}  // namespace coterie::redis
