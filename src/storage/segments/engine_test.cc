#include "storage/segments/engine.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <vector>

#include "runtime/sim/simulation.h"
#include "storage/snapshot_stream.h"

namespace coterie::storage::segments {
namespace {

using runtime::Task;

class SegmentFiles : public ::testing::Test {
 protected:
  static constexpr std::size_t kValueBytes = 32u << 10;
  static constexpr std::size_t kRestBytes = kValueBytes - kHeadBytes;
  static constexpr std::size_t kPendingBytes = 1u << 20;
  using Names = std::vector<std::string>;

  SegmentFiles() { Restart(); }

  void Restart() {
    sim.Kill(node);
    engine = nullptr;
    sim.Start(node, [this](runtime::World& own) { return Serve(&own); });
    sim.RunFor(1s);
  }
  /// Runs what `start` returns on the node.
  Status OnNode(std::function<Task<Status>()> start) {
    outcome_.reset();
    call_ = std::move(start);
    EXPECT_TRUE(sim.RunUntil([this] { return outcome_.has_value(); }, 60s));
    return outcome_.value();
  }

  static std::string KeyOf(int n) { return "k" + std::to_string(1000 + n); }
  static std::string ValueOf(int n) { return std::string(kValueBytes, static_cast<char>(n)); }
  void Put(int from, int to) {
    Batch batch;
    for (int n = from; n < to; ++n) batch.Put(KeyOf(n), ValueOf(n));
    ASSERT_TRUE(engine->Write(std::move(batch)));
  }
  void Delete(int from, int to) {
    Batch batch;
    batch.DeleteRange(KeyOf(from), KeyOf(to));
    ASSERT_TRUE(engine->Write(std::move(batch)));
  }
  void Flush() {
    ASSERT_TRUE(OnNode([this] { return engine->Flush(); }));
  }
  Status Scrub() {
    const ScrubPace unpaced = [](std::uint64_t, std::size_t) -> Task<void> { co_return; };
    return OnNode([&] { return engine->Scrub(unpaced); });
  }
  bool Has(int n, const ReadView* view = nullptr) {
    return engine->Get(KeyOf(n), view).value() == ValueOf(n);
  }
  Names Files() { return sim.disk(node).List("e/segments").value_or(Names()); }
  runtime::World& world() { return sim.world(node); }
  std::uint64_t Count(Metric metric) { return world().metrics().counter(metric).value(); }

  runtime::Simulation sim{{}};
  const runtime::NodeHandle node = sim.AddNode("n1", "127.0.0.1");
  bool enabled = true;
  SegmentEngine* engine = nullptr;
  std::string open_error;

 private:
  Task<void> Serve(runtime::World* own) {
    const Options options{[this](std::string_view) { return enabled; }, kPendingBytes};
    const auto opened = co_await SegmentEngine::Open(own, MemoryEngineFactory(), "e", options);
    if (!opened) open_error = opened.error().message;
    for (engine = opened ? opened->get() : nullptr;;
         co_await runtime::Sleep(own->executor(), 10ms)) {
      if (const auto call = std::exchange(call_, nullptr)) outcome_ = co_await call();
    }
  }

  std::function<Task<Status>()> call_;
  std::optional<Status> outcome_;
};

// Claim: until segments are enabled there is no trace of them, and older values stay readable
// afterwards.
TEST_F(SegmentFiles, WaitUntilTheyAreEnabled) {
  enabled = false;
  Put(0, 4);
  Flush();
  EXPECT_EQ(sim.disk(node).List("e").value(), Names{"state"});
  enabled = true;
  Put(4, 8);
  Flush();
  Restart();
  EXPECT_EQ(Files().size(), 1u);
  for (int n = 0; n < 8; ++n) EXPECT_TRUE(Has(n));
}

// Claim: a shared value is kept without a copy until it is durable, and not longer, even by a view.
TEST_F(SegmentFiles, HoldABufferOnlyUntilItIsDurable) {
  MutableBuffer memory;
  memory.Append(ValueOf(1));
  Batch batch;
  batch.Put(KeyOf(1), ValueOf(1).substr(0, kHeadBytes));
  ASSERT_TRUE(engine->WriteShared(std::move(batch), {{0, memory.Share(kHeadBytes, kRestBytes)}}));
  const auto view = engine->View();
  EXPECT_TRUE(memory.shared());
  sim.RunFor(2s);
  EXPECT_FALSE(memory.shared());
  EXPECT_TRUE(Has(1, view.get()));
}

// Claim: a byte is written once and read once, heads cost no read, and a cold chunk takes two
// attempts.
TEST_F(SegmentFiles, WriteAndReadEachByteOnce) {
  Put(0, 96);
  Flush();
  EXPECT_LE(Count(Metric::kSegmentWritten), 96 * kValueBytes + kFileHeaderBytes);
  const auto at = engine->IterateHeads({}, {}, nullptr);
  std::size_t bytes = 0;
  for (at->SeekToFirst(); at->Valid(); at->Next()) bytes += at->value().size() + at->rest_size();
  EXPECT_EQ(bytes, 96 * kValueBytes);
  EXPECT_EQ(Count(Metric::kSegmentRead), 0u);
  SnapshotReader reader(*engine, {}, {}, 32 * kValueBytes);
  SnapshotChunk chunk;
  int attempts = 0;
  const auto read = [&]() -> Status {
    ++attempts;
    reader.Seek(chunk.cursor);
    COT_ASSIGN(chunk, reader.NextChunk());
    return Ok();
  };
  while (!chunk.last) ASSERT_TRUE(OnNode([&] { return ReadWithoutBlocking(read); }));
  EXPECT_EQ(attempts, 6);
  EXPECT_EQ(Count(Metric::kSegmentRead), 96 * kRestBytes);
}

// Claim: read-ahead is bounded, survives other reads, and gives way once it is used or abandoned.
TEST_F(SegmentFiles, ReadAheadWithinABound) {
  constexpr int kFitting = kPendingBytes / 4 / kValueBytes;
  Put(0, 96);
  Flush();
  const auto read_ahead = [&](int from) {
    int accepted = 0;
    const auto start = [&] {
      const auto at = engine->IterateHeads(KeyOf(from), {}, nullptr);
      StartReadAhead([&] {
        for (at->SeekToFirst(); at->Valid() && at->ReadRest(); at->Next()) ++accepted;
      });
      EXPECT_FALSE(CacheMissed());
      return Ok();
    };
    EXPECT_TRUE(OnNode([&] { return ReadWithoutBlocking(start); }));
    sim.RunFor(100ms);
    return accepted;
  };
  EXPECT_EQ(read_ahead(0), kFitting);
  EXPECT_EQ(read_ahead(16), 0);
  for (int n = 64; n < 96; ++n) EXPECT_TRUE(Has(n));
  for (int n = 0; n < kFitting; ++n) EXPECT_TRUE(Has(n));
  EXPECT_EQ(Count(Metric::kSegmentRead), (32 + kFitting) * kRestBytes);
  EXPECT_EQ(read_ahead(16), kFitting);
  sim.RunFor(2s);
  EXPECT_EQ(read_ahead(32), kFitting);
}

// Claim: a mostly live file stays, a mostly dead one is rewritten, and a dead one goes with its
// last view.
TEST_F(SegmentFiles, AreReclaimed) {
  Put(0, 64);
  Flush();
  const Names first = Files();
  Delete(0, 16);
  sim.RunFor(60s);
  EXPECT_EQ(Files(), first);
  Delete(16, 48);
  sim.RunFor(60s);
  ASSERT_EQ(Files().size(), 1u);
  EXPECT_NE(Files(), first);
  auto view = engine->View();
  Delete(48, 64);
  sim.RunFor(60s);
  for (int n = 48; n < 64; ++n) EXPECT_TRUE(Has(n, view.get()));
  view.reset();
  sim.RunFor(5s);
  EXPECT_EQ(Files(), Names());
  EXPECT_EQ(Count(Metric::kSegmentRewritten), 16 * kRestBytes);
}

// Claim: a disk that becomes full has sparse files rewritten, if there is space for their live
// values.
TEST_F(SegmentFiles, ShrinkOnAFullDisk) {
  Put(0, 64);
  Flush();
  Delete(0, 16);
  sim.RunFor(60s);
  world().Raise(ConditionKind::kDiskFull, "e", "below the reserve");
  sim.RunFor(10s);
  EXPECT_EQ(Count(Metric::kSegmentRewritten), 48 * kRestBytes);
  sim.SetDisk(node, {.capacity_bytes = sim.disk(node).UsedBytes() + 8 * kValueBytes});
  Delete(32, 64);
  sim.RunFor(10s);
  EXPECT_EQ(Count(Metric::kSegmentRewritten), 48 * kRestBytes);
  Delete(18, 32);
  sim.RunFor(10s);
  EXPECT_LT(sim.disk(node).UsedBytes(), 3 * kValueBytes);
  EXPECT_TRUE(Has(16) && Has(17));
}

// Claim: a start removes a file whose pointers were never flushed.
TEST_F(SegmentFiles, LeaveNoOrphans) {
  Put(0, 4);
  sim.RunFor(2s);
  EXPECT_EQ(Files().size(), 1u);
  Restart();
  EXPECT_EQ(Files(), Names());
}

// Claim: scrubbing and reads report a flipped bit, and a start reports a missing file.
TEST_F(SegmentFiles, AreNeverServedDamaged) {
  Put(0, 64);
  Flush();
  EXPECT_TRUE(Scrub());
  const std::string path = FilePath("e/segments", 1);
  ASSERT_TRUE(sim.disk(node).FlipBit(path, kFileHeaderBytes + 63 * kRestBytes, 3));
  EXPECT_TRUE(Scrub().error().message.contains(path));
  EXPECT_TRUE(Has(62));
  EXPECT_EQ(engine->Get(KeyOf(63), nullptr).error().code, ErrorCode::kCorruptState);
  EXPECT_TRUE(world().conditions().Holds(ConditionKind::kStateDamaged));
  sim.disk(node).Remove(path);
  ASSERT_TRUE(sim.disk(node).SyncDir("e/segments"));
  Restart();
  EXPECT_EQ(open_error, path + " is missing");
}

// Claim: on a full disk values stay readable and writers are held back, until there is space again.
TEST_F(SegmentFiles, WaitForSpace) {
  sim.SetDisk(node, {.capacity_bytes = 100'000});
  Put(0, 32);
  sim.RunFor(5s);
  EXPECT_TRUE(world().conditions().Holds(ConditionKind::kDiskFull));
  EXPECT_EQ(StallOf(world()), WriteStall::kDelay);
  Put(32, 64);
  EXPECT_EQ(StallOf(world()), WriteStall::kStop);
  EXPECT_TRUE(Has(0));
  sim.SetDisk(node, {});
  Flush();
  EXPECT_FALSE(world().conditions().Holds(ConditionKind::kDiskFull));
  EXPECT_EQ(StallOf(world()), WriteStall::kNone);
  EXPECT_EQ(Files().size(), 1u);
  Restart();
  for (int n = 0; n < 64; ++n) EXPECT_TRUE(Has(n));
}

}  // namespace
}  // namespace coterie::storage::segments
