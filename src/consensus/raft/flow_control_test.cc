// What a leader sends to a follower that has not acknowledged anything new.

#include <gtest/gtest.h>

#include <vector>

#include "consensus/raft/raft.h"

namespace coterie::raft {
namespace {

class FlowControl : public ::testing::Test {
 protected:
  static constexpr NodeId kLeaderId{1};
  static constexpr NodeId kLearnerId{2};

  void SetUp() override {
    leader_.Tick(now_);
    Drain();
    ASSERT_EQ(leader_.role(), Role::kLeader);
    leader_.Step(kLearnerId,
                 AppendEntriesReply{
                     .term = leader_.term(), .success = true, .match_index = leader_.last_index()},
                 now_);
    Drain();
  }

  /// The number of entries in each message that has any.
  std::vector<std::size_t> Drain() {
    std::vector<std::size_t> counts;
    while (leader_.HasOutput()) {
      const Output output = leader_.TakeOutput();
      for (const Envelope& envelope : output.messages) {
        const auto* append = std::get_if<AppendEntries>(&envelope.message);
        if (append != nullptr && !append->entries.empty()) counts.push_back(append->entries.size());
      }
      if (output.persist_id != 0) leader_.OnPersisted(output.persist_id, now_);
    }
    return counts;
  }

  const Instant now_ = Instant() + 10s;
  const Buffer megabyte_{std::string(1'000'000, 'x')};
  Random random_{1};
  Raft leader_{Config{.self = kLeaderId},
               Restored{.configuration = {.voters = {kLeaderId}, .learners = {kLearnerId}}},
               random_, Instant()};
};

TEST_F(FlowControl, LargeEntriesFillTheWindow) {
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(leader_.Propose(megabyte_));
  EXPECT_EQ(Drain(), std::vector<std::size_t>(17, 1));
}

TEST_F(FlowControl, ALargeEntryHasAMessageToItself) {
  for (const std::size_t size : {10U, 10U, 70'000U, 70'000U, 10U, 30'000U, 30'000U, 30'000U}) {
    ASSERT_TRUE(leader_.Propose(megabyte_.Slice(0, size)));
  }
  EXPECT_EQ(Drain(), (std::vector<std::size_t>{2, 1, 1, 4}));
}

TEST_F(FlowControl, TheLogCountsWhatAnEntryPins) {
  ASSERT_TRUE(leader_.Propose(megabyte_.Slice(0, 10)));
  EXPECT_GE(leader_.log_bytes(), megabyte_.size());
}

}  // namespace
}  // namespace coterie::raft
