// File storage in a large cluster, where each node reads only the rows of its own chunks.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/text.h"
#include "server/testing/data_center_cluster.h"

namespace coterie::server {
namespace {

using testing::DataCenterCluster;

class ChunkIndexSim : public ::testing::Test {
 protected:
  static constexpr std::uint16_t kAdmin = DataCenterCluster::kAdminPort;
  static constexpr std::uint16_t kS3 = DataCenterCluster::kS3Port;
  static constexpr int kNodes = 9;

  // A confined bucket keeps even small objects in chunks.
  void SetUp() override {
    cluster_.Must(
        1, kS3,
        {"PUT",
         "/bucket",
         "",
         {{"x-amz-coterie-confine-to", "dc1"}, {"x-amz-coterie-redundancy", "replicas-2"}}});
  }

  void Put(int from, int to) {
    for (int i = from; i < to; ++i) {
      cluster_.Must(
          1 + (i % kNodes), kS3,
          {.method = "PUT", .path = fmt::format("/bucket/{}", i), .body = std::to_string(i)});
    }
  }
  void ExpectObjects(int from, int to) {
    for (int i = from; i < to; ++i)
      EXPECT_EQ(cluster_.Must(1, kS3, {"GET", fmt::format("/bucket/{}", i)}), std::to_string(i));
  }
  /// On the nodes that run and are members.
  std::size_t Fragments() {
    std::size_t fragments = 0;
    for (const auto& [id, server] : cluster_.servers()) {
      if (cluster_.map()->nodes.contains(id))
        fragments += cluster_.FragmentsOf(static_cast<int>(id.value)).size();
    }
    return fragments;
  }
  bool AwaitFragments(std::size_t count) {
    return cluster_.Await([&] { return Fragments() == count; });
  }
  /// The first number of that name after `within`, in a node's report on its chunks.
  std::uint64_t Reported(int node, std::string_view within, std::string_view name) {
    const std::string status = cluster_.Must(node, kAdmin, {"GET", "/status"});
    const std::string field = fmt::format("\"{}\":", name);
    const std::size_t at =
        status.find(field, status.find(within, status.find("\"unit\":\"chunks\"")));
    if (at == std::string::npos) return UINT64_MAX;
    const std::string_view rest = std::string_view(status).substr(at + field.size());
    return text::ParseUnsigned(rest.substr(0, rest.find_first_of(",}"))).value_or(UINT64_MAX);
  }
  /// Whether each node has counted exactly the chunks that it has a fragment of.
  bool EachReadsItsOwn() {
    for (int node = 1; node <= kNodes; ++node) {
      if (Reported(node, "", "total") != cluster_.FragmentsOf(node).size()) return false;
    }
    return true;
  }
  void LoseFiles(int node) {
    ASSERT_FALSE(cluster_.FragmentsOf(node).empty());
    for (const std::string& path : cluster_.FragmentsOf(node))
      cluster_.sim().disk(cluster_.handles().at(NodeId(node))).Remove(path);
  }

  DataCenterCluster cluster_{1, std::string(kNodes, '1'), 0ms};
};

TEST_F(ChunkIndexSim, NodesReadOnlyTheirOwnRowsAndStillRepair) {
  Put(0, 27);
  ASSERT_TRUE(cluster_.Await([&] { return Reported(9, "", "total") == 27; }));
  cluster_.Must(
      1, kAdmin,
      {.method = "POST", .path = "/settings", .body = R"({"name":"large_cluster","value":"yes"})"});
  ASSERT_TRUE(cluster_.Await([&] { return cluster_.map()->large; }));
  Put(27, 54);
  ASSERT_TRUE(cluster_.Await([&] { return EachReadsItsOwn(); }));
  EXPECT_TRUE(cluster_.Await([&] {
    std::uint64_t shares = 0;
    for (int node = 1; node <= kNodes; ++node) shares += Reported(node, "\"share\"", "total");
    return shares == 54;
  }));
  ASSERT_TRUE(AwaitFragments(108));

  // Only the index tells a node of the files that it has lost, from before the switch and after.
  LoseFiles(8);
  ASSERT_TRUE(AwaitFragments(108));

  for (int i = 0; i < 14; ++i) cluster_.Must(1, kS3, {"DELETE", fmt::format("/bucket/{}", i)});
  ASSERT_TRUE(AwaitFragments(80));

  cluster_.Must(2, kS3,
                {"PUT", "/bucket", "coterie-options", {{"x-amz-coterie-redundancy", "xor-2-1"}}});
  ASSERT_TRUE(AwaitFragments(120));
  EXPECT_TRUE(cluster_.Await([&] { return EachReadsItsOwn(); }));

  cluster_.Must(1, kAdmin, {"POST", "/nodes/n9/drain"});
  ASSERT_TRUE(cluster_.Await([&] { return !cluster_.map()->nodes.contains(NodeId(9)); }));
  ASSERT_TRUE(AwaitFragments(120));

  cluster_.Kill(NodeId(7));
  ASSERT_TRUE(AwaitFragments(120));
  ExpectObjects(14, 54);
}

// No node that is up has an index entry for such a chunk.
TEST_F(ChunkIndexSim, ReportsChunksWithoutAHolder) {
  cluster_.Must(
      1, kS3, {"PUT", "/bucket", "coterie-options", {{"x-amz-coterie-redundancy", "replicas-1"}}});
  cluster_.Must(
      1, kAdmin,
      {.method = "POST", .path = "/settings", .body = R"({"name":"large_cluster","value":"yes"})"});
  Put(0, 18);
  ASSERT_TRUE(cluster_.Await([&] { return EachReadsItsOwn(); }));
  const std::size_t held = cluster_.FragmentsOf(9).size();
  ASSERT_GT(held, 0U);
  cluster_.Kill(NodeId(9));
  EXPECT_TRUE(cluster_.Await([&] { return Reported(1, "\"cluster\"", "unreadable") == held; }));
  const net::HttpAnswer removal = cluster_.Call(2, kAdmin, {"DELETE", "/nodes/n9"});
  EXPECT_TRUE(removal.body.contains(fmt::format("{} chunk", held))) << removal.body;
  EXPECT_TRUE(cluster_.map()->nodes.contains(NodeId(9)));
}

}  // namespace
}  // namespace coterie::server
