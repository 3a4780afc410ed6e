// Claim: a backup of streams and its archive merge into what a backup would have had at each
// window, with open transactions, trims, recreated streams, failed reads and restarts in between.
#include "backup/stream_archive.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "base/coding.h"
#include "base/random.h"
#include "model/streams/batch.h"
#include "model/streams/contents.h"
#include "model/streams/layout.h"

namespace coterie::cli {
namespace {

using storage::BackupKind;

/// The checksum field holds `serial`, which is 0 for a marker that stands in for an open batch.
std::string FakeBatch(std::int64_t base, int count, std::uint32_t serial) {
  std::string bytes(streams::kBatchHeadBytes, '\0');
  const auto put = [&bytes](std::size_t end, std::uint64_t value) {
    for (; value != 0; value >>= 8U) bytes[--end] = static_cast<char>(value);
  };
  put(8, static_cast<std::uint64_t>(base));
  put(12, bytes.size() - 12);
  put(17, 2);
  put(21, serial);
  put(27, static_cast<std::uint64_t>(count - 1));
  return bytes;
}

/// One partition, and what service/backup/streams.cc reads of it.
class ModelPartition {
 public:
  void Change(Random& random) {
    const auto producer = static_cast<std::int64_t>(random.Below(4));  // 0 has no transactions
    const std::uint64_t roll = random.Below(100);
    if (roll < 70) {
      if (producer != 0) open_.try_emplace(producer, end_);
      Append(producer, static_cast<int>(random.Below(3)) + 1);
    } else if (roll < 92 && open_.erase(producer) > 0) {
      if (random.Chance(0.5)) aborted_.push_back(end_);
      Append(0, 1);
    } else if (roll >= 96 && roll < 99) {
      start_ +=
          static_cast<std::int64_t>(random.Below(static_cast<std::uint64_t>(end_ - start_) + 1));
    } else if (roll == 99) {
      const std::uint64_t next = incarnation_ + 1;
      *this = ModelPartition();
      incarnation_ = next;
    }
  }

  std::vector<StateRow> Cut(const std::string& encoded_cursor) const {
    const auto cursor = node::backup::DecodeStreamCursor(encoded_cursor).value();
    const auto at = cursor.find(Name());
    const bool resumes = at != cursor.end() && at->second.incarnation == incarnation_;
    const std::int64_t from = resumes ? at->second.offset : 0;
    std::vector<StateRow> rows{{BackupKind::kStream, "\1t\1"}};  // "t" with one partition
    const auto add = [&rows](char space, std::int64_t offset, const std::string& value) {
      std::string rest;
      if (space != streams::layout::kPartitions)
        PutBigEndian64(rest, static_cast<std::uint64_t>(offset));
      rows.push_back({BackupKind::kPartitionRow, Name()});
      streams::Append({space, rest, value}, rows.back().bytes);
    };
    add(streams::layout::kPartitions, 0, Extent(from));
    for (const Batch& batch : batches_) {
      const std::int64_t next = batch.base + batch.count;
      const bool omitted = open_.contains(batch.producer) && open_.at(batch.producer) <= batch.base;
      if (batch.base < from || next <= start_ || (omitted && next != end_)) continue;
      if (omitted) add(streams::layout::kBatches, next - 1, FakeBatch(next - 1, 1, 0));
      if (!omitted)
        add(streams::layout::kBatches, batch.base,
            FakeBatch(batch.base, batch.count, batch.serial));
    }
    add(streams::layout::kPartitions, 0, Extent(end_));
    for (const std::int64_t offset : aborted_) {
      if (offset >= std::max(from, start_)) add(streams::layout::kAborted, offset, "");
    }
    return rows;
  }

 private:
  struct Batch {
    std::int64_t base = 0;
    int count = 0;
    std::int64_t producer = 0;
    std::uint32_t serial = 0;
  };
  static std::string Name() { return {"\1t\0", 3}; }

  void Append(std::int64_t producer, int count) {
    const auto serial = static_cast<std::uint32_t>((incarnation_ << 16U) + batches_.size());
    batches_.push_back({end_, count, producer, serial});
    end_ += count;
  }
  std::string Extent(std::int64_t end) const {
    streams::PartitionRecord extent;
    extent.set_slot(incarnation_);
    extent.set_start(start_);
    extent.set_end(end);
    for (const auto& [producer, first] : open_) extent.add_open()->set_first(first);
    return extent.SerializeAsString();
  }

  std::uint64_t incarnation_ = 1;
  std::vector<Batch> batches_;
  std::map<std::int64_t, std::int64_t> open_;
  std::vector<std::int64_t> aborted_;
  std::int64_t start_ = 0;
  std::int64_t end_ = 0;
};

/// The real batches and aborted transactions in their order, then the last extent's bounds.
std::vector<std::string> EssenceOf(const std::vector<StateRow>& rows) {
  std::vector<std::string> essence;
  streams::PartitionRecord extent;
  for (const StateRow& row : rows) {
    if (row.kind != BackupKind::kPartitionRow) continue;
    std::string_view in = std::string_view(row.bytes).substr(4);
    const char space = row.bytes[3];
    const std::string rest(GetLengthPrefixed(in).value());
    const std::string value(GetLengthPrefixed(in).value());
    if (space == streams::layout::kPartitions) {
      EXPECT_TRUE(extent.ParseFromString(value));
    } else if (space == streams::layout::kAborted || streams::ReadHead(value).value().sum != 0) {
      essence.push_back(space + Hex(rest) + Hex(value.substr(0, 27)));
    }
  }
  essence.push_back(std::to_string(extent.start()) + " to " + std::to_string(extent.end()));
  return essence;
}

RecordSink AppendTo(std::vector<StateRow>& rows) {
  return [&rows](const storage::BackupRecord& record) {
    rows.push_back({record.kind, std::string(record.bytes)});
    return Ok();
  };
}

std::vector<StateRow> MergeUntil(const std::vector<StateRow>& base,
                                 const std::vector<StateRow>& archive, std::uint64_t until_ms) {
  StateUntil state({}, until_ms);
  for (const StateRow& row : archive) {
    if (!state.Take(row.record()).value()) break;
  }
  std::vector<StateRow> merged;
  StreamMerge merge(state.rows(), AppendTo(merged), /*buffer_bytes=*/300);
  EXPECT_TRUE(merge.Begin());
  StreamArchiver splitter;
  const RecordSink log = [&merge](const auto& row) { return merge.TakeLogRow(row.bytes); };
  for (const StateRow& row : base) EXPECT_TRUE(splitter.Take(row.record(), nullptr, log));
  std::uint64_t windows = state.windows();
  for (const StateRow& row : archive) {
    if (row.kind == BackupKind::kLogRow) EXPECT_TRUE(log(row.record()));
    if (row.kind == BackupKind::kMoment && --windows == 0) break;
  }
  EXPECT_TRUE(merge.End());
  return merged;
}

TEST(StreamArchive, MergesIntoTheBackupOfEachWindow) {
  for (std::uint64_t seed = 1; seed <= 40 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    ModelPartition partition;
    for (int i = 0; i < 20; ++i) partition.Change(random);
    const std::vector<StateRow> base = partition.Cut("");
    node::backup::StreamCursor first;
    for (const StateRow& row : base) AdvanceCursor(row.record(), first);
    std::string cursor = node::backup::EncodeStreamCursor(first);
    std::vector<StateRow> archive;
    StreamArchiver archiver;
    StateDiff state;
    std::map<std::uint64_t, std::vector<std::string>> expected;
    for (std::uint64_t ms = 1; ms <= 25; ++ms) {
      for (std::uint64_t i = random.Below(8); i > 0; --i) partition.Change(random);
      if (random.Chance(0.1)) {
        archiver = {};
        state = {};
      }
      archiver.Restart();
      state.Restart();
      std::vector<StateRow> cut = partition.Cut(cursor);
      const bool fails = random.Chance(0.2);
      if (fails) cut.resize(random.Below(cut.size()));
      for (const StateRow& row : cut)
        ASSERT_TRUE(archiver.Take(row.record(), &state, AppendTo(archive)));
      if (fails) continue;
      ASSERT_TRUE(state.Finish(AppendTo(archive)));
      cursor = archiver.Finish();
      archive.push_back({BackupKind::kMoment, EncodeMoment({ms - 1, {0, ms}})});
      expected[ms] = EssenceOf(partition.Cut(""));
    }
    for (const auto& [ms, essence] : expected)
      ASSERT_EQ(EssenceOf(MergeUntil(base, archive, ms)), essence) << "at " << ms;
  }
}

TEST(StreamArchive, StoresNothingForAnUnchangedWindow) {
  Random random(5);
  ModelPartition partition;
  for (int i = 0; i < 50; ++i) partition.Change(random);
  StreamArchiver archiver;
  StateDiff state;
  std::string cursor;
  for (const bool is_first : {true, false}) {
    std::vector<StateRow> written;
    for (const StateRow& row : partition.Cut(cursor))
      ASSERT_TRUE(archiver.Take(row.record(), &state, AppendTo(written)));
    ASSERT_TRUE(state.Finish(AppendTo(written)));
    cursor = archiver.Finish();
    EXPECT_EQ(written.empty(), !is_first);
  }
}

}  // namespace
}  // namespace coterie::cli
