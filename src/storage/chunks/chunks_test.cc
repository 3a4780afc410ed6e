#include <gtest/gtest.h>

#include <bit>
#include <vector>

#include "base/coding.h"
#include "base/random.h"
#include "storage/chunks/erasure.h"
#include "storage/chunks/frame.h"

namespace coterie::chunks {
namespace {

std::string DrawCell(Random& random, std::size_t size) {
  std::string cell;
  while (cell.size() < size) PutFixed64(cell, random.Next());
  return cell.substr(0, size);
}

TEST(Erasure, RebuildsEveryLossWithinTheParity) {
  Random random(1);
  for (const auto& [data, parity] : {std::pair(2, 1), {3, 2}, {6, 3}}) {
    for (const std::size_t size : {1, 31, 1000}) {
      std::vector<std::string> stripe(data + parity);
      for (int i = 0; i < data; ++i) stripe[i] = DrawCell(random, size);
      CompleteStripe(stripe, data, stripe.size());
      for (unsigned lost = 0; lost < 1u << stripe.size(); ++lost) {
        if (std::popcount(lost) > parity) continue;
        std::vector<std::string> left = stripe;
        for (std::size_t i = 0; i < left.size(); ++i)
          left[i].resize((lost >> i & 1) != 0 ? 0 : size);
        CompleteStripe(left, data, left.size());
        ASSERT_EQ(left, stripe) << data << "+" << parity << " without " << lost;
      }
    }
  }
}

// The parity is a stored format. Row i, column j of the Cauchy matrix is 1 / (i xor j) in GF(256).
TEST(Erasure, ParityIsXorOrCauchy) {
  std::vector<std::string> stripe{"\x0f", "\x11", ""};
  CompleteStripe(stripe, 2, 3);
  EXPECT_EQ(stripe[2], "\x1e");
  stripe = {"\x01", std::string(1, '\0'), std::string(1, '\0'), "", ""};
  CompleteStripe(stripe, 3, 5);
  EXPECT_EQ(Hex(stripe[3] + stripe[4]), "f447");
}

TEST(Frames, ChangedCutOrMisplacedFramesAreDetected) {
  Random random(2);
  for (const std::size_t size : {std::size_t{1}, kBlockBytes, kBlockBytes + 1, kFrameDataBytes}) {
    std::string frame = DrawCell(random, size);
    AppendChecksums(frame, {"chunk", 1, 2});
    EXPECT_TRUE(IsIntact(frame, {"chunk", 1, 2}));
    EXPECT_EQ(DataBytesOf(frame), size);
    EXPECT_FALSE(IsIntact(frame, {"other", 1, 2}) || IsIntact(frame, {"chunk", 0, 2}) ||
                 IsIntact(frame, {"chunk", 1, 3}));
    for (int i = 0; i < 100; ++i) {
      std::string changed = frame;
      changed[random.Below(frame.size())] ^= 1;
      EXPECT_FALSE(IsIntact(changed, {"chunk", 1, 2}) ||
                   IsIntact(frame.substr(0, random.Below(frame.size())), {"chunk", 1, 2}));
    }
  }
}

}  // namespace
}  // namespace coterie::chunks
