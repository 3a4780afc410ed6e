#pragma once

// For this room's tests: two nodes of one raft keyspace that read for the same consumer group.

#include <string>

#include "service/redis/testing/fixture.h"

namespace coterie::redis {

class GroupsTest : public OrderedTest {
 protected:
  /// Both ask for the one new entry at the same time: how many are given it.
  int GivenTo() {
    OrderedCommands second(world, {[this](std::string_view) { return &node; }, {}, {}});
    const auto other = Connect();
    Do("XGROUP CREATE s g 0 MKSTREAM");
    Do("XADD s 1-1 f v");
    node.hold_proposals = true;
    Begin(*self, Split("XREADGROUP GROUP g one NOACK STREAMS s >"));
    BeginOn(second, *other, Split("XREADGROUP GROUP g two NOACK STREAMS s >"));
    world.executor().Settle();
    node.Release();
    world.executor().Settle();
    int given = 0;
    for (const Client* client : {self.get(), other.get()}) {
      EXPECT_TRUE(client->reply.has_value());
      given += client->reply.value_or("").find("1-1") != std::string::npos ? 1 : 0;
    }
    return given;
  }
};

}  // namespace coterie::redis
