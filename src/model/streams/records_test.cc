#include "model/streams/records.h"

#include <gtest/gtest.h>

#include "base/coding.h"
#include "model/streams/batch.h"

namespace coterie::streams {
namespace {

std::string TwoRecords() {
  const std::vector<NewRecord> records = {
      {.key = "k", .value = "one", .headers = {{"h", "v"}, {"n", std::nullopt}}, .time_ms = 1000},
      {.key = std::nullopt, .value = "two", .time_ms = 990}};
  return MakeBatch(records, {.producer = 7, .epoch = 1, .sequence = 40});
}

TEST(Records, AreReadAsTheyWereWritten) {
  const std::string batch = TwoRecords();
  const auto head = CheckBatch(batch);
  ASSERT_TRUE(head.has_value()) << Describe(head.error());
  EXPECT_EQ(head->records, 2);
  EXPECT_EQ(head->next(), 2);
  EXPECT_EQ(head->newest_ms, 1000);
  EXPECT_EQ(head->sequence, 40);
  RecordReader reader(batch);
  const auto one = reader.Next();
  ASSERT_TRUE(one.has_value());
  EXPECT_EQ(one->key, "k");
  const auto headers = HeadersOf(*one);
  ASSERT_TRUE(headers.has_value());
  EXPECT_EQ(*headers, (Headers{{"h", "v"}, {"n", std::nullopt}}));
  const auto two = reader.Next();
  ASSERT_TRUE(two.has_value());
  EXPECT_EQ(two->key, std::nullopt);
  EXPECT_EQ(two->value, "two");
  EXPECT_EQ(head->first_ms + two->time_delta, 990);
  EXPECT_FALSE(reader.Next().has_value());
  EXPECT_TRUE(reader.whole());
}

// Length, attributes, time, offset; then key, value and headers, each behind its length.
TEST(Records, HaveTheFormatThatOthersWrite) {
  const NewRecord record{.key = "k", .value = "v", .time_ms = 1'700'000'000'000};
  const std::string batch = MakeBatch({&record, 1});
  const std::string body = Hex(std::string_view(batch).substr(kBatchHeadBytes));
  EXPECT_EQ(body, "10000000026b027600");
  EXPECT_EQ(Hex(std::string_view(batch).substr(0, 17)), "00000000000000000000003affffffff02");
}

TEST(Records, AreRefusedWithAnyByteChanged) {
  const std::string good = TwoRecords();
  for (std::size_t i = 16; i < good.size(); ++i) {  // base offset and epoch are the cluster's
    std::string bad = good;
    bad[i] = static_cast<char>(bad[i] ^ 0x10);
    EXPECT_FALSE(CheckBatch(bad).has_value()) << i;
  }
  EXPECT_FALSE(CheckBatch(good + good).has_value());
  EXPECT_FALSE(CheckBatch(good.substr(0, good.size() - 1)).has_value());
}

// The lengths and the time deltas take one, two and more bytes.
TEST(Records, AreSummarized) {
  const std::string value(10'000, 'v');
  const std::vector<NewRecord> records = {{.key = "k", .value = value, .time_ms = 100'000},
                                          {.key = "k", .time_ms = kNoTimestamp},
                                          {.key = "k", .time_ms = 99'000},
                                          {.key = "k", .time_ms = 100'063}};
  const std::string batch = MakeBatch(records);
  const auto summary = SummarizeRecords(batch);
  ASSERT_TRUE(summary.has_value());
  EXPECT_EQ(summary->oldest_ms, 99'000);
  EXPECT_EQ(summary->newest_ms, 100'063);
  EXPECT_FALSE(summary->lacks_key);
  EXPECT_TRUE(SummarizeRecords(TwoRecords())->lacks_key);
  const std::string body = batch.substr(kBatchHeadBytes);
  EXPECT_FALSE(SummarizeRecords(WithRecords(batch, body, 3, 0)));
  EXPECT_FALSE(SummarizeRecords(WithRecords(batch, body + body, 8, 0)));
  EXPECT_FALSE(SummarizeRecords(WithRecords(batch, body + "\x80", 4, 0)));
  EXPECT_FALSE(SummarizeRecords(WithRecords(batch, body.substr(0, body.size() - 1), 4, 0)));
}

TEST(Records, KeepTheirSumWhenTheyAreStamped) {
  std::string batch = TwoRecords();
  StampBatch(batch, 5000);
  const auto head = CheckBatch(batch);
  ASSERT_TRUE(head.has_value()) << Describe(head.error());
  EXPECT_TRUE(head->stamped());
  EXPECT_EQ(head->newest_ms, 5000);
}

}  // namespace
}  // namespace coterie::streams
