// Claim: a keyspace comes back as the fold of what was written up to the moment that is said,
// wherever reading stopped and began anew, and that moment is not later than the one asked for.
#include "backup/past.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "base/coding.h"
#include "base/random.h"
#include "etcd/kv.pb.h"

namespace coterie::cli {
namespace {

using storage::BackupKind;
using storage::BackupRecord;

/// One write after the other, each with a revision and a time of its own.
struct Write {
  std::int64_t revision;
  std::uint64_t at_ms;
  std::string key;
  std::optional<std::string> value;
};
using State = std::map<std::string, std::string>;

std::vector<Write> RandomWrites(Random& random, const BackupMoment& from) {
  std::vector<Write> writes;
  BackupMoment at = from;
  for (int i = 0; i < 200; ++i) {
    at.at_ms += random.Below(50) + 1;
    const bool put = random.Chance(0.7);
    writes.push_back({++at.revision, at.at_ms, "key" + std::to_string(random.Below(20)),
                      put ? std::optional(std::to_string(i)) : std::nullopt});
  }
  return writes;
}

State Fold(const std::vector<Write>& writes, auto counts) {
  State state;
  for (const Write& write : writes) {
    if (!counts(write)) continue;
    if (write.value) state[write.key] = *write.value;
    if (!write.value) state.erase(write.key);
  }
  return state;
}

struct Record {
  BackupKind kind;
  std::string bytes;
};

Record RecordOf(const Write& write, bool has_revisions) {
  if (has_revisions) {
    mvccpb::KeyValue kv;
    kv.set_key(write.key);
    kv.set_mod_revision(write.revision);
    kv.set_value(write.value.value_or(""));
    return {write.value ? BackupKind::kKeyValue : BackupKind::kDeleted, kv.SerializeAsString()};
  }
  std::string bytes;
  PutFixed64(bytes, write.at_ms);
  bytes += write.value ? '\1' : '\0';
  PutLengthPrefixed(bytes, write.key);
  return {BackupKind::kWrite, bytes + write.value.value_or("")};
}

/// What an archive has of them: read some at a time, and now and then in vain.
std::vector<Record> ArchiveOf(const std::vector<Write>& writes, BackupMoment from,
                              bool has_revisions, Random& random) {
  std::vector<Record> records;
  for (std::size_t begin = 0; begin < writes.size();) {
    const std::size_t end = std::min(writes.size(), begin + 1 + random.Below(20));
    const std::size_t read = random.Chance(0.3) ? begin + random.Below(end - begin) : end;
    for (std::size_t i = begin; i < read; ++i) {
      records.push_back(RecordOf(writes[i], has_revisions));
    }
    if (read < end) continue;  // a node failed: from the last moment on once more
    const BackupMoment now{has_revisions ? writes[end - 1].revision : 0, writes[end - 1].at_ms + 1};
    records.push_back({BackupKind::kMoment, EncodeMoment({from.at_ms, now})});
    from = now;
    begin = end;
  }
  return records;
}

State Restored(const std::vector<Record>& records, bool has_revisions, WritesUntil& writes) {
  for (const Record& record : records) {
    const auto more = writes.Take({.kind = record.kind, .bytes = record.bytes});
    EXPECT_TRUE(more) << Describe(more.error());
    if (!more || !*more) break;
  }
  State state;
  for (const auto& [key, record] : writes.keys()) {
    if (!record) continue;
    if (has_revisions) {
      mvccpb::KeyValue kv;
      EXPECT_TRUE(kv.ParseFromString(*record));
      state[key] = kv.value();
    } else {
      std::string_view in = *record;
      EXPECT_EQ(GetLengthPrefixed(in), key);
      state[key] = in;
    }
  }
  return state;
}

class BackupPastTest : public ::testing::TestWithParam<std::uint64_t> {};

TEST_P(BackupPastTest, IsTheFoldOfWhatWasWrittenBefore) {
  Random random(GetParam());
  const BackupMoment from{100, 5000};
  const std::vector<Write> writes = RandomWrites(random, from);
  const std::vector<Record> by_revision = ArchiveOf(writes, from, true, random);
  const std::vector<Record> by_time = ArchiveOf(writes, from, false, random);
  for (int i = 0; i < 50; ++i) {
    const std::uint64_t at_ms = from.at_ms + random.Below(writes.back().at_ms - from.at_ms);
    WritesUntil timed({0, from.at_ms}, {0, at_ms});
    EXPECT_EQ(Restored(by_time, false, timed),
              Fold(writes, [&](const Write& write) { return write.at_ms <= at_ms; }));
    EXPECT_EQ(timed.at().at_ms, at_ms);

    const std::int64_t revision = from.revision + static_cast<std::int64_t>(random.Below(200));
    WritesUntil counted(from, {revision, 0});
    EXPECT_EQ(Restored(by_revision, true, counted),
              Fold(writes, [&](const Write& write) { return write.revision <= revision; }));
    EXPECT_EQ(counted.at().revision, revision);

    // Of a time revisions are known now and then: what comes back is of the moment that it says.
    WritesUntil known(from, {0, at_ms});
    const State state = Restored(by_revision, true, known);
    EXPECT_LE(known.at().at_ms, at_ms);
    EXPECT_GT(known.at().at_ms + 21 * 50, at_ms);
    EXPECT_EQ(state,
              Fold(writes, [&](const Write& write) { return write.at_ms < known.at().at_ms; }));
    EXPECT_EQ(state, Fold(writes, [&](const Write& write) {
                return write.revision <= known.at().revision;
              }));
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, BackupPastTest, ::testing::Range<std::uint64_t>(1, 21));

TEST(BackupMomentTest, IsATimeOrARevision) {
  EXPECT_EQ(ParseMoment("1204")->revision, 1204);
  for (const std::string text :
       {"2026-12-20 14:05:10.5", "2026-12-20T14:05:10.5Z", "2026-12-20 14:05:10.500 UTC"}) {
    const auto moment = ParseMoment(text);
    ASSERT_TRUE(moment) << text;
    EXPECT_EQ(moment->at_ms, 1'797'775'510'500U);
    EXPECT_EQ(TimeText(moment->at_ms), "2026-12-20 14:05:10.500 UTC");
  }
  for (const std::string text : {"", "0", "-4", "yesterday", "2026-12-20", "2026-02-30 00:00:00",
                                 "2026-12-20 14:05:10 CET", "2026-12-20 24:00:00"}) {
    EXPECT_FALSE(ParseMoment(text)) << text;
  }
}

}  // namespace
}  // namespace coterie::cli
