#include <gtest/gtest.h>

#include "door/redis/testing/door_fixture.h"
#include "service/redis/testing/uniformity.h"

namespace coterie::door::redis {
namespace {

class CellDraws : public DoorTest {};

// On a leaderless keyspace, each key and each element has the same chance.
TEST_F(CellDraws, AreUniform) {
  control.Add(LeaderlessPromise("cells", keyspace::Conflict::kCrdt, 0), {NodeId(1)});
  Start(1);
  Client client(world, NodeId(1));
  const std::vector<std::string> names = coterie::redis::SkewedNames();
  const auto expect_uniform = [&](std::string_view line) {
    coterie::redis::ExpectUniform(names, [&] { return client.Ask(line); });
  };
  for (const std::string& name : names) ASSERT_EQ(client.Ask("SET " + name + " v"), "+OK");
  expect_uniform("RANDOMKEY");
  for (const std::string& name : names) {
    ASSERT_EQ(client.Ask("SADD s " + name), ":1");
    ASSERT_EQ(client.Ask("HSET h " + name + " v"), ":1");
    ASSERT_EQ(client.Ask("ZADD z 1 " + name), ":1");
  }
  expect_uniform("SRANDMEMBER s");
  expect_uniform("HRANDFIELD h");
  expect_uniform("ZRANDMEMBER z");
}

}  // namespace
}  // namespace coterie::door::redis
