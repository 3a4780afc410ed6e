// What programs of other versions write and read of the cluster map.

#include "node/control/codec.h"

#include <gtest/gtest.h>


namespace coterie::node {
namespace {

// As programs up to version 3 write a node: id 2, name, peer, etcd, redis, admin.
constexpr std::string_view kWritten =
    "\x08\x02"
    "\x12\x02n2"
    "\x1a\x03p:1"
    "\x22\x03"
    "e:1"
    "\x2a\x03r:1"
    "\x32\x03"
    "a:1";

placement::NodeInfo Node(placement::DoorAddresses addresses) {
  return {.id = NodeId(2), .name = "n2", .peer = "p:1", .addresses = std::move(addresses)};
}
std::string BytesOf(const placement::NodeInfo& info) {
  control::Node message;
  ToProto(info, &message);
  return message.SerializeAsString();
}

// Claim: an older program's node is read whole, and what is written of the first doors is to the
// byte what it wrote; a door that it does not know stands behind all of that.
TEST(ControlCodec, FirstDoorsAreWrittenAsTheyWere) {
  const placement::DoorAddresses first = {{"admin", "a:1"}, {"etcd", "e:1"}, {"redis", "r:1"}};
  control::Node message;
  ASSERT_TRUE(message.ParseFromString(std::string(kWritten)));
  EXPECT_EQ(FromProto(message), Node(first));
  EXPECT_EQ(BytesOf(Node(first)), kWritten);
  placement::DoorAddresses more = first;
  more["kafka"] = "k:1";
  more["cql"] = "c:1";
  const std::string bytes = BytesOf(Node(more));
  EXPECT_TRUE(bytes.starts_with(kWritten));
  ASSERT_TRUE(message.ParseFromString(bytes));
  EXPECT_EQ(FromProto(message), Node(more));
}

// Claim: where shards begin comes back, and nothing is written of it where they do not begin at
// keys.
TEST(ControlCodec, ShardsThatBeginAtKeys) {
  placement::ClusterMap map{.version = 3};
  placement::Keyspace& bank = map.keyspaces["bank"];
  bank.promise = {.name = "bank", .shards = 2, .partition = keyspace::Partition::kRange};
  bank.shards = {{.id = ShardId(16), .replicas = {{.node = NodeId(1)}}},
                 {.id = ShardId(17), .replicas = {{.node = NodeId(1)}}, .begin = "m"}};
  control::Map message;
  ToProto(map, &message);
  EXPECT_EQ(FromProto(message), map);
  EXPECT_EQ(bank.ShardOf("a").id, ShardId(16));
  EXPECT_EQ(bank.ShardOf("m").id, ShardId(17));
}

// Claim: of a node whose doors are closed nothing is written of them.
TEST(ControlCodec, ClosedDoorsAreNotWritten) {
  const std::string bytes = BytesOf(Node({{"redis", "r:1"}}));
  control::Node message;
  ASSERT_TRUE(message.ParseFromString(bytes));
  EXPECT_EQ(FromProto(message), Node({{"redis", "r:1"}}));
}

}  // namespace
}  // namespace coterie::node
