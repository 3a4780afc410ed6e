#include "node/host/descriptors.h"

#include <gtest/gtest.h>

#include "base/feature.h"
#include "node/host/config.h"
#include "node/host/reactor_count.h"

namespace coterie::node {
namespace {

// Whatever the limit, what is promised to all of them together is within it.
TEST(Descriptors, SharesAreWithinTheLimit) {
  for (std::size_t max = 0; max < 4096; ++max) {
    const DescriptorShares shares = SharesOf(max);
    for (const std::size_t engines : {3, 5, 40}) {
      const auto clients = RoomForClients(shares, engines, 3);
      if (!clients) continue;
      EXPECT_GE(*clients, kClientsMin);
      EXPECT_LT(*clients + engines + shares.table_files + shares.transfers +
                    shares.temporary_files + shares.accepted_peers + 3,
                max);
    }
  }
}

// The manual's 4,096 descriptors leave room for over a thousand clients with eight reactors.
TEST(Descriptors, ReactorsShareTheTableFiles) {
  const std::size_t engines = 4 + EnginesOfReactors(8);
  EXPECT_GT(RoomForClients(SharesOf(4096), engines, std::size_t{5} * 8).value_or(0), 1000u);
  EXPECT_EQ(AutomaticReactors(8, 8 * kMemoryPerReactor, 4096), 8u);
}

// Each peer has a descriptor for the main connection and two for bulk connections.
TEST(Descriptors, BulkConnectionsAreReserved) {
  const DescriptorShares shares = SharesOf(4096);
  EXPECT_EQ(*RoomForClients(shares, 4, 2) - *RoomForClients(shares, 4, 3), 3u);
}

// 1024 is what most systems give: a node with a handful of keyspaces serves hundreds there. One
// with too few says how many it needs.
TEST(Descriptors, ALimitThatIsTooLowIsNamed) {
  EXPECT_GT(RoomForClients(SharesOf(1024), 5, 3).value_or(0), 400u);
  EXPECT_GT(RoomForClients(SharesOf(1u << 20), 5, 99).value_or(0), 900'000u);
  const auto none = RoomForClients(SharesOf(256), 4, 3);
  ASSERT_FALSE(none);
  EXPECT_EQ(none.error().code, ErrorCode::kNoDescriptors);
  EXPECT_NE(none.error().message.find("the limit is 256"), std::string::npos);
}

}  // namespace
}  // namespace coterie::node
