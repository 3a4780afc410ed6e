#include "model/streams/tail.h"

#include <gtest/gtest.h>

#include "model/streams/batch.h"
#include "model/streams/records.h"

namespace coterie::streams {
namespace {

std::string BatchOfSize(std::size_t value_bytes) {
  const std::string value(value_bytes, 'v');
  const NewRecord record{.value = value};
  return MakeBatch({&record, 1});
}

TEST(Tail, PlacesBatchesAndSharesLargeOnes) {
  std::string small = BatchOfSize(10);
  std::string large = BatchOfSize(10'000);
  const Buffer shared = Buffer::Copy(large);
  Tail tail;
  tail.SetBytesMax(1U << 20);
  tail.Add(1, 5, 6, 3, Buffer::Copy(small));
  tail.Add(1, 6, 7, 4, shared);
  BufferChain out;
  std::int64_t next = 0;
  ASSERT_TRUE(tail.Read(1, 5, 7, 1U << 20, out, next));
  PlaceBatch(small, 5, 3);
  PlaceBatch(large, 6, 4);
  EXPECT_EQ(out.ToString(), small + large);
  EXPECT_EQ(next, 7);
  EXPECT_EQ(out.referenced_bytes(), large.size() - 16);
  EXPECT_TRUE(shared.Contains(out.piece(1)));
}

TEST(Tail, DoesNotPinALargeBufferForASmallBatch) {
  const std::string batch = BatchOfSize(10);
  Tail tail;
  tail.SetBytesMax(4U << 20);
  tail.Add(1, 0, 1, 1, Buffer(batch + std::string(1U << 20, ' ')).Slice(0, batch.size()));
  EXPECT_GT(tail.bytes(), batch.size());
  EXPECT_LT(tail.bytes(), 1000U);
  tail.Forget(1);
  EXPECT_EQ(tail.bytes(), 0U);
}

}  // namespace
}  // namespace coterie::streams
