#include "node/ordered/raft_codec.h"

#include <gtest/gtest.h>

#include "base/random.h"
#include "node/ordered/proposals.h"
#include "storage/wal.h"
#include "storage/wal_format.h"

namespace coterie::node {
namespace {

raft::EntryPtr EntryAt(std::uint64_t index, std::string_view command) {
  return std::make_shared<const raft::Entry>(raft::Entry{
      Term(3), LogIndex(index), raft::EntryKind::kCommand, WithHeader({NodeId(1), 7}, command)});
}

// Every kind of message comes back as it was sent.
TEST(RaftCodec, RoundTripsAppendEntries) {
  raft::AppendEntries sent{Term(9), LogIndex(4), Term(2), LogIndex(3), 77, {}};
  sent.entries = {EntryAt(5, "five"), EntryAt(6, std::string("\0six", 4))};
  const auto got = DecodeRaft(EncodeRaft(ShardId(8), sent));
  ASSERT_TRUE(got.has_value());
  EXPECT_EQ(got->shard, ShardId(8));
  const auto& m = std::get<raft::AppendEntries>(got->message);
  EXPECT_EQ(m.term, Term(9));
  EXPECT_EQ(m.prev_log_index, LogIndex(4));
  EXPECT_EQ(m.prev_log_term, Term(2));
  EXPECT_EQ(m.leader_commit, LogIndex(3));
  EXPECT_EQ(m.read_round, 77U);
  ASSERT_EQ(m.entries.size(), 2U);
  EXPECT_EQ(m.entries[1]->payload, sent.entries[1]->payload);
  EXPECT_EQ(m.entries[1]->index, LogIndex(6));
}

// Groups that have a clock tell it with every message, in either form.
TEST(RaftCodec, CarriesAClock) {
  const clock::HybridTime now(77);
  const raft::AppendEntries sent{Term(9), LogIndex(4), Term(2), LogIndex(3), 77, {EntryAt(5, "x")}};
  const std::string whole = EncodeRaft(ShardId(8), sent, now);
  const std::string head = EncodeAppendHead(ShardId(8), sent, now);
  for (const std::string& body : {whole, head + RecordsOf(ShardId(8), sent.entries).ToString()}) {
    const auto got = DecodeRaft(body);
    ASSERT_TRUE(got.has_value());
    EXPECT_EQ(got->clock, now);
    EXPECT_EQ(std::get<raft::AppendEntries>(got->message).entries.size(), 1U);
  }
  EXPECT_EQ(DecodeRaft(EncodeRaft(ShardId(8), sent))->clock, clock::HybridTime());
}

// Only the newer form tells that nobody waits for the answer.
TEST(RaftCodec, SaysWhetherSomebodyWaits) {
  const raft::AppendEntries sent{Term(9), LogIndex(4), Term(2), LogIndex(3), 77, {EntryAt(5, "x")}};
  EXPECT_TRUE(DecodeRaft(EncodeRaft(ShardId(8), sent))->awaited);
  for (const bool awaited : {true, false}) {
    const auto got = DecodeRaft(EncodeAppendHead(ShardId(8), sent, {}, awaited));
    ASSERT_TRUE(got.has_value());
    EXPECT_EQ(got->awaited, awaited);
  }
}

// What a relay passes on says whose words it is, in either form.
TEST(RaftCodec, CarriesTheLeaderOfWordsThatArePassedOn) {
  raft::AppendEntries sent{Term(9), LogIndex(4), Term(2), LogIndex(3), 77, {EntryAt(5, "x")}};
  sent.leader = NodeId(1);
  const clock::HybridTime now(77);
  for (const std::string& body :
       {EncodeRaft(ShardId(8), sent), EncodeAppendHead(ShardId(8), sent),
        EncodeAppendHead(ShardId(8), sent, now) + RecordsOf(ShardId(8), sent.entries).ToString()}) {
    const auto got = DecodeRaft(body);
    ASSERT_TRUE(got.has_value());
    EXPECT_EQ(raft::SpeakerOf(NodeId(3), got->message), NodeId(1));
  }
}

// AppendEntries with the log's own records says the same as the older form, and only the log's
// record of that shard passes for one.
TEST(RaftCodec, ReadsEntriesAsTheLogHasThem) {
  raft::AppendEntries sent{Term(9), LogIndex(4), Term(2), LogIndex(3), 77, {}, true};
  for (const bool with_entries : {false, true}) {
    if (with_entries) sent.entries = {EntryAt(5, "five"), EntryAt(6, std::string("\0six", 4))};
    storage::WalBatch batch;
    for (const auto& entry : sent.entries) {
      batch.PutEntry(ShardId(8), entry->index, entry->term, static_cast<std::uint8_t>(entry->kind),
                     entry->payload);
    }
    BufferChain records;
    batch.AppendLastEntriesTo(records);
    EXPECT_EQ(records.ToString(), RecordsOf(ShardId(8), sent.entries).ToString());
    const std::string body = EncodeAppendHead(ShardId(8), sent) + records.ToString();
    const auto got = DecodeRaft(body);
    const auto as_before = DecodeRaft(EncodeRaft(ShardId(8), sent));
    ASSERT_TRUE(got && as_before);
    EXPECT_EQ(got->shard, ShardId(8));
    EXPECT_EQ(EncodeRaft(ShardId(8), got->message), EncodeRaft(ShardId(8), as_before->message));
    EXPECT_TRUE(std::get<raft::AppendEntries>(got->message).quiesce);
    for (std::size_t n = 0; with_entries && n < body.size(); ++n) {
      const auto part = DecodeRaft(std::string_view(body).substr(0, n));
      EXPECT_TRUE(!part || std::get<raft::AppendEntries>(part->message).entries.size() < 2);
    }
  }
  const std::string head = EncodeAppendHead(ShardId(8), sent);
  EXPECT_FALSE(DecodeRaft(head + RecordsOf(ShardId(9), sent.entries).ToString()));
  EXPECT_FALSE(DecodeRaft(head + "\x03\x08\x01x"));
  sent.entries = {EntryAt(5, "five"), EntryAt(7, "seven")};
  EXPECT_FALSE(DecodeRaft(head + RecordsOf(ShardId(8), sent.entries).ToString()));
}

TEST(RaftCodec, RoundTripsTheOtherMessages) {
  const auto vote = DecodeRaft(
      EncodeRaft(ShardId(1), raft::RequestVote{Term(5), LogIndex(10), Term(4), true, true}));
  ASSERT_TRUE(vote.has_value());
  EXPECT_TRUE(std::get<raft::RequestVote>(vote->message).pre_vote);
  EXPECT_TRUE(std::get<raft::RequestVote>(vote->message).leadership_transfer);
  EXPECT_EQ(std::get<raft::RequestVote>(vote->message).last_log_index, LogIndex(10));

  const auto granted =
      DecodeRaft(EncodeRaft(ShardId(1), raft::RequestVoteReply{Term(5), false, true}));
  ASSERT_TRUE(granted.has_value());
  EXPECT_TRUE(std::get<raft::RequestVoteReply>(granted->message).granted);

  raft::AppendEntriesReply refusal;
  refusal.term = Term(6);
  refusal.rejected_index = LogIndex(20);
  refusal.hint_index = LogIndex(12);
  refusal.hint_term = Term(2);
  const auto reply = DecodeRaft(EncodeRaft(ShardId(1), refusal));
  ASSERT_TRUE(reply.has_value());
  EXPECT_FALSE(std::get<raft::AppendEntriesReply>(reply->message).success);
  EXPECT_EQ(std::get<raft::AppendEntriesReply>(reply->message).hint_index, LogIndex(12));

  const raft::AppendEntries words{
      .term = Term(7), .prev_log_index = LogIndex(4), .leader_commit = LogIndex(3)};
  const raft::Relay asked{Term(7), {NodeId(4), NodeId(5)}, words, LogIndex(6), Term(2)};
  const auto relay = DecodeRaft(EncodeRaft(ShardId(1), asked));
  ASSERT_TRUE(relay.has_value());
  const auto& passed = std::get<raft::Relay>(relay->message);
  EXPECT_EQ(passed.to, asked.to);
  EXPECT_EQ(passed.words, words);
  EXPECT_EQ(passed.last, LogIndex(6));
  EXPECT_EQ(passed.last_term, Term(2));

  const auto now = DecodeRaft(EncodeRaft(ShardId(1), raft::TimeoutNow{Term(7)}));
  ASSERT_TRUE(now.has_value());
  EXPECT_EQ(std::get<raft::TimeoutNow>(now->message).term, Term(7));
}

// Damage never crashes; entries with a gap in their indexes are refused whole.
TEST(RaftCodec, RefusesDamage) {
  raft::AppendEntries gap{Term(9), LogIndex(4), Term(2), LogIndex(3), 0, {}};
  gap.entries = {EntryAt(5, "five"), EntryAt(7, "seven")};
  EXPECT_FALSE(DecodeRaft(EncodeRaft(ShardId(8), gap)).has_value());

  gap.entries = {EntryAt(5, "five"), EntryAt(6, "six")};
  const std::string good = EncodeRaft(ShardId(8), gap);
  Random random(1);
  int refused = 0;
  for (int i = 0; i < 5000; ++i) {
    std::string bad = good;
    bad[random.Below(bad.size())] ^= static_cast<char>(1 + random.Below(255));
    if (!DecodeRaft(bad)) ++refused;
  }
  EXPECT_GT(refused, 0);
}

// A command too short to be a proposal's would stop every replica when it is applied: it is not let
// into the log.
TEST(RaftCodec, RefusesACommandWithoutItsHeader) {
  raft::AppendEntries sent{Term(9), LogIndex(4), Term(2), LogIndex(3), 0, {}};
  sent.entries = {std::make_shared<const raft::Entry>(
      raft::Entry{Term(3), LogIndex(5), raft::EntryKind::kCommand, Buffer(std::string(15, 'x'))})};
  EXPECT_FALSE(DecodeRaft(EncodeRaft(ShardId(8), sent)).has_value());
  sent.entries = {std::make_shared<const raft::Entry>(
      raft::Entry{Term(3), LogIndex(5), raft::EntryKind::kCommand, Buffer(std::string(16, 'x'))})};
  EXPECT_TRUE(DecodeRaft(EncodeRaft(ShardId(8), sent)).has_value());
}

TEST(HardStateCodec, RoundTripsAndRefusesPrefixes) {
  StoredHardState state;
  state.raft = {Term(3), NodeId(2), LogIndex(99)};
  state.compacted_configuration.voters = {NodeId(1), NodeId(2), NodeId(3)};
  const std::string bytes = EncodeHardState(state);
  const auto got = DecodeHardState(bytes);
  ASSERT_TRUE(got.has_value());
  EXPECT_EQ(got->raft, state.raft);
  EXPECT_EQ(got->compacted_configuration, state.compacted_configuration);
  for (std::size_t n = 0; n < bytes.size(); ++n) {
    EXPECT_FALSE(DecodeHardState(std::string_view(bytes).substr(0, n)).has_value()) << n;
  }
}

TEST(RaftCodec, EntriesOfAnySizeKeepTheirBytesAndPinLittleElse) {
  Random random(3);
  for (int round = 0; round < 100; ++round) {
    raft::AppendEntries sent{Term(9), LogIndex(4), Term(2), LogIndex(3), 77, {}};
    std::string records;
    for (std::uint64_t index = 5; random.Chance(0.8); ++index) {
      const std::size_t size = random.Below(std::uint64_t{1} << random.Below(19));
      sent.entries.push_back(EntryAt(index, std::string(size, static_cast<char>(index))));
      storage::wal::PutEntry(records, ShardId(8), LogIndex(index), Term(3), 1,
                             sent.entries.back()->payload.view());
    }
    ASSERT_TRUE(RecordsOf(ShardId(8), sent.entries).ToString() == records);
    const auto got = DecodeRaft(Buffer::Copy(EncodeAppendHead(ShardId(8), sent) + records));
    ASSERT_TRUE(got);
    ASSERT_TRUE(EncodeRaft(ShardId(8), got->message) == EncodeRaft(ShardId(8), sent));
    for (const auto& entry : std::get<raft::AppendEntries>(got->message).entries) {
      EXPECT_LE(entry->payload.pinned_bytes(), (2 * entry->payload.size()) + 256);
    }
  }
}

TEST(RaftCodec, ALargeCommandIsNotCopied) {
  MutableBuffer command = WithHeadroom(std::string(1'000'000, 'x'));
  const std::string_view proposed = command.view();
  const Buffer payload = FillHeader({NodeId(1), 7}, std::move(command));
  EXPECT_TRUE(payload.Contains(proposed));

  raft::AppendEntries sent{Term(9), LogIndex(4), Term(2), LogIndex(3), 77, {}};
  sent.entries = {std::make_shared<const raft::Entry>(
      raft::Entry{Term(3), LogIndex(5), raft::EntryKind::kCommand, payload})};
  const BufferChain records = RecordsOf(ShardId(8), sent.entries);
  std::size_t shared = 0;
  records.ForEach(
      [&](std::string_view piece) { shared += payload.Contains(piece) ? piece.size() : 0; });
  EXPECT_EQ(shared, payload.size());

  const Buffer received = Buffer::Copy(EncodeAppendHead(ShardId(8), sent) + records.ToString());
  const auto got = DecodeRaft(received);
  ASSERT_TRUE(got);
  EXPECT_TRUE(
      received.Contains(std::get<raft::AppendEntries>(got->message).entries.at(0)->payload));
}

}  // namespace
}  // namespace coterie::node
