#include "base/buffer.h"

#include <gtest/gtest.h>

#include "base/buffer_allocator.h"
#include "base/coding.h"
#include "base/testing/random_chain.h"

namespace coterie {
namespace {

TEST(Buffer, SlicesShareAnAdoptedStringAndOutliveIt) {
  std::string text = std::string(1000, 'x') + "tail";
  const char* const memory = text.data();
  const Buffer tail = Buffer(std::move(text)).Slice(1000);
  EXPECT_EQ(tail.view(), "tail");
  EXPECT_EQ(tail.data(), memory + 1000);
  EXPECT_GE(tail.pinned_bytes(), 1004U);
  EXPECT_EQ(tail.Slice(4).pinned_bytes(), 0U);
  const Buffer compact = tail.Compact();
  EXPECT_EQ(compact.view(), "tail");
  EXPECT_EQ(compact.pinned_bytes(), 4U);
  EXPECT_EQ(compact.Compact().data(), compact.data());
}

TEST(Buffer, CopiesOnlyWhatItDoesNotContain) {
  const Buffer all(std::string("abcdef"));
  const Buffer middle = all.Slice(1, 4);
  EXPECT_EQ(middle.SliceOrCopy(all.view().substr(2, 3)).data(), all.data() + 2);
  for (const std::string_view part : {all.view().substr(0, 2), all.view().substr(4)}) {
    const Buffer copy = middle.SliceOrCopy(part);
    EXPECT_EQ(copy.view(), part);
    EXPECT_FALSE(all.Contains(copy));
  }
}

TEST(MutableBuffer, GrowsWithoutChangingWhatItShared) {
  MutableBuffer bytes(2);
  bytes.Append("ab");
  EXPECT_FALSE(bytes.shared());
  const Buffer first = bytes.Share(0, 1);
  EXPECT_TRUE(bytes.shared());
  bytes.Append(bytes.view());
  bytes.Append(bytes.view());
  EXPECT_FALSE(bytes.shared());
  char* const memory = bytes.data();
  memory[0] = 'A';
  const Buffer frozen = bytes.Freeze();
  EXPECT_EQ(frozen.view(), "Abababab");
  EXPECT_EQ(frozen.data(), memory);
  EXPECT_EQ(first.view(), "a");
  EXPECT_EQ(bytes.capacity(), 0U);
}

TEST(MutableBuffer, LargeOnesAreAlignedAndWasteAtMostAQuarter) {
  for (std::size_t size = MutableBuffer::kPooledBytesMin; size < 2 * kSizeClassMax;
       size += size / 7) {
    MutableBuffer bytes(size);
    EXPECT_GE(bytes.capacity(), size);
    EXPECT_LE(bytes.capacity(), size + size / 4);
    EXPECT_EQ(BlockSizeFor(bytes.capacity()), bytes.capacity());
    EXPECT_EQ(reinterpret_cast<std::uintptr_t>(bytes.data()) % kBlockAlignment, 0U);
  }
}

TEST(BufferChain, CopiesSmallPiecesAndRefersToLargeOnes) {
  const Buffer large(std::string(BufferChain::kReferenceBytesMin, 'x'));
  BufferChain chain;
  chain.Append(large.Slice(1));
  EXPECT_EQ(chain.referenced_bytes(), 0U);
  chain.Append(large);
  BufferChain range;
  range.Append(chain, large.size(), 10);
  EXPECT_EQ(std::move(range).Flatten().data(), large.data() + 1);
}

/// Appends `text` in a random one of all the ways.
void AppendSomehow(BufferChain& chain, const std::string& text, Random& random) {
  switch (random.Below(7)) {
    case 0:
      return chain.Append(text);
    case 1:
      return chain.Append(Buffer::Copy(text));
    case 2:
      return chain.Adopt(std::string(text));
    case 3:
      return chain.Append(RandomChainOf(text, 1 + text.size(), random));
    case 4:
      return chain.Append(RandomChainOf("<<" + text + ">", 2 + text.size() / 4, random), 2,
                          text.size());
    case 5:
      return chain.AppendReference(Buffer::Copy(text));
    default:
      chain.ShareInlineBytes();
      chain.inline_bytes() += text;
  }
}

TEST(BufferChain, BehavesAsAString) {
  for (std::uint64_t seed = 0; seed < 300; ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    BufferChain chain;
    std::string model;
    for (std::uint64_t steps = random.Below(12); steps > 0; --steps) {
      const std::string text = CountingText(random.Below(seed % 3 == 0 ? 30'000 : 4), random);
      AppendSomehow(chain, text, random);
      model += text;
      ASSERT_EQ(chain.size(), model.size());
      ASSERT_EQ(chain.empty(), model.empty());
      const std::size_t offset = random.Below(model.size() + 1);
      std::string rest(model.size() - offset, '?');
      ChainReader reader(chain, offset);
      reader.CopyTo(rest);
      ASSERT_TRUE(model.ends_with(rest));
      ASSERT_EQ(reader.Next(), "");
      ASSERT_EQ(Crc32cOfChain(chain, offset, 7), Crc32c(rest, 7));
    }
    ASSERT_TRUE(BufferChain(chain).ToString() == model);
    ASSERT_TRUE(std::move(chain).Flatten() == model);
  }
}

}  // namespace
}  // namespace coterie
