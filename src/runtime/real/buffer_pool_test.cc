#include "runtime/real/buffer_pool.h"

#include <gtest/gtest.h>

#include <thread>
#include <vector>

#include "runtime/memory_pool.h"

namespace coterie::runtime {
namespace {

class BufferPoolTest : public ::testing::Test {
 protected:
  static constexpr std::size_t kBlock = std::size_t{64} << 10;
  static constexpr std::size_t kLimit = 4 * kBlock;

  BufferPoolTest() {
    pool_.SetLimit(kLimit, Instant());
    SetBlockAllocator(&pool_);
  }
  ~BufferPoolTest() override { SetBlockAllocator(nullptr); }

  static void UseAtOnce(std::size_t count, std::size_t size) {
    std::vector<MutableBuffer> held(count);
    for (MutableBuffer& one : held) one.Reserve(size);
  }

  BufferPool pool_;
};

TEST_F(BufferPoolTest, ReusesABlockAfterItsLastReference) {
  Buffer slice = Buffer::Copy(std::string(kBlock, 'x')).Slice(0, 1);
  const void* const block = slice.data();
  EXPECT_NE(MutableBuffer(kBlock).data(), block);
  EXPECT_EQ(pool_.stats().used_bytes, kBlock);
  slice = {};
  EXPECT_EQ(MutableBuffer(kBlock - 100).data(), block);
  EXPECT_EQ(pool_.stats().hits, 1U);
  EXPECT_EQ(pool_.stats().misses, 2U);
}

TEST_F(BufferPoolTest, ANewSizeDisplacesAnOldOneAtTheLimit) {
  UseAtOnce(10, kBlock);
  EXPECT_EQ(pool_.stats().idle_bytes, kLimit);
  EXPECT_FALSE(pool_.SetLimit(kLimit, Instant(1s)));
  UseAtOnce(8, kBlock / 2);
  UseAtOnce(1, 2 * kLimit);
  UseAtOnce(8, kBlock / 2);
  EXPECT_EQ(pool_.stats().hits, 8U);
  EXPECT_EQ(pool_.stats().idle_bytes, kLimit);
}

TEST_F(BufferPoolTest, ReturnsMemoryWhenIdleOrShort) {
  UseAtOnce(4, kBlock);
  pool_.SetLimit(kLimit, Instant(1s));
  UseAtOnce(1, kBlock);
  EXPECT_TRUE(pool_.SetLimit(kLimit, Instant(BufferPool::kIdleTimeMax)));
  pool_.Trim();
  EXPECT_EQ(pool_.stats().idle_bytes, kBlock);
  EXPECT_TRUE(pool_.SetLimit(0, Instant(BufferPool::kIdleTimeMax)));
  pool_.Trim();
  EXPECT_EQ(pool_.stats().idle_bytes, 0U);
}

TEST_F(BufferPoolTest, GetsOnlyWhatRequestsLeave) {
  const auto budget = std::make_shared<MemoryPool>(64 * kBlock);
  EXPECT_EQ(IdleBufferBytesMax(*budget), 16 * kBlock);
  MemoryCharge charge(budget, MemoryConsumer::kKafka, 45 * kBlock);
  EXPECT_EQ(IdleBufferBytesMax(*budget), 3 * kBlock);
  charge.Resize(100 * kBlock);
  EXPECT_EQ(IdleBufferBytesMax(*budget), 0U);
}

TEST_F(BufferPoolTest, ThreadsShareBuffersButNeverABlock) {
  std::vector<std::jthread> threads;
  Buffer shared = Buffer::Copy(std::string(kBlock, 's'));
  for (const char letter : {'a', 'b', 'c'}) {
    threads.emplace_back([this, shared, text = std::string(2 * kBlock, letter)] {
      for (std::size_t i = 0; i < 500; ++i) {
        const Buffer own = Buffer::Copy(text);
        pool_.Trim();
        EXPECT_TRUE(own == text);
        EXPECT_EQ(shared.Slice(i, 1).view(), "s");
      }
    });
  }
  shared = {};
  threads.clear();
  EXPECT_EQ(pool_.stats().used_bytes, 0U);
  EXPECT_LE(pool_.stats().idle_bytes, kLimit);
}

}  // namespace
}  // namespace coterie::runtime
