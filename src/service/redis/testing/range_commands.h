#pragma once

// For this room's tests: the same clients on a keyspace of ranges, which a map in memory stands
// for.

#include <memory>
#include <string>

#include "service/redis/testing/fixture.h"
#include "sql/testing/memory_ranges.h"

namespace coterie::redis {

class RangeCommandsTest : public OrderedTest {
 protected:
  static placement::ClusterMapPtr WithRanges() {
    auto made = std::make_shared<placement::ClusterMap>();
    auto& wide = made->keyspaces["wide"].promise;
    wide.name = "wide";
    wide.partition = keyspace::Partition::kRange;
    return made;
  }
  std::unique_ptr<Client> ConnectToRanges(int protocol = 2) {
    auto client = Connect("main", protocol);
    client->context.map = range_map;
    client->context.keyspace = range_map->Find("wide");
    return client;
  }
  std::string AskRanges(Client& client, const OwnedWords& words) {
    BeginOn(over_ranges, client, words);
    world.executor().Settle();
    EXPECT_TRUE(client.reply.has_value()) << words[0] << " has not answered";
    return client.reply.value_or("");
  }
  std::string DoOnRanges(Client& client, std::string_view line) {
    return ReplyText::Of(AskRanges(client, Split(line)));
  }

  placement::ClusterMapPtr range_map = WithRanges();
  sql::testing::MemoryRanges ranges;
  OrderedCommands over_ranges{world, {.ranges = [this] { return &ranges; }}};
};

}  // namespace coterie::redis
