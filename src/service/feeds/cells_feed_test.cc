#include <gtest/gtest.h>

#include <optional>
#include <string>

#include "model/cells/layout.h"
#include "service/feeds/cell_row.h"
#include "service/feeds/cells_position.h"

namespace coterie::node {
namespace {

using cells::Kind;

std::string Shown(Kind kind, const std::string& element, std::optional<std::string> text = {}) {
  std::string key;
  cells::PutCellKey(key, "cart", kind, element);
  const auto change = RowOfCell({.cell = key, .text = std::move(text), .at = 7 << 16}, false);
  if (!change) return "none";
  EXPECT_EQ(change->key(), change->before());
  return change->table() + " " + change->key() + (change->has_after() ? " " + change->after() : "");
}

// Claim: a cell is told as a row of its object's type.
TEST(CellRow, IsReadable) {
  EXPECT_EQ(Shown(Kind::kRegister, "", "full"),
            R"(string {"key":"cart"} {"key":"cart","value":"full"})");
  EXPECT_EQ(Shown(Kind::kRegister, ""), R"(string {"key":"cart"})");
  EXPECT_EQ(Shown(Kind::kField, "milk", "2"),
            R"(hash {"key":"cart","field":"milk"} {"key":"cart","field":"milk","value":"2"})");
  EXPECT_EQ(Shown(Kind::kMember, "a\"b"), R"(set {"key":"cart","member":"a\"b"})");
  EXPECT_EQ(Shown(Kind::kScored, "m", cells::EncodeScore(1.5)),
            R"(zset {"key":"cart","member":"m"} {"key":"cart","member":"m","score":1.5})");
  EXPECT_EQ(Shown(Kind::kScored, "m"), R"(zset {"key":"cart","member":"m"})");
  EXPECT_EQ(Shown(Kind::kEntry, cells::EncodeId({.ms = 7, .sequence = 3}),
                  cells::EncodeFields({{"a", "1"}, {"b", "2"}})),
            R"(stream {"key":"cart","id":"7-3"} )"
            R"({"key":"cart","id":"7-3","fields":["a","1","b","2"]})");
  EXPECT_EQ(Shown(Kind::kHll, "", ""), R"(hyperloglog {"key":"cart"} {"key":"cart"})");
}

// Claim: a position comes back as it was written, and no cut of one is taken for one.
TEST(CellsPosition, RoundTrips) {
  clock::VersionVector told, seen;
  told.Include({clock::MakeActor(NodeId(1), 2), 300});
  seen = told;
  seen.Include({clock::MakeActor(NodeId(3), 1), 1});
  const CellsPosition position{
      .shard = 17, .shards = {{told, told}, {told, seen}, {{}, {}, ""}, {{}, seen, "cell"}}};
  const std::string text = ToText(position);
  EXPECT_EQ(ParseCellsPosition(text), position);
  for (std::size_t size = 0; size < text.size(); ++size) {
    EXPECT_NE(ParseCellsPosition(text.substr(0, size)), position) << size;
  }
  for (const char* const wrong : {"", "17", "17-5", "17~", "~", "17~0", "17~zz", "17~05"}) {
    EXPECT_FALSE(ParseCellsPosition(wrong).has_value()) << wrong;
  }
}

// Claim: what a follower asks and is told comes back as it was written, and no cut is taken for it.
TEST(CellChanges, RoundTrip) {
  clock::VersionVector told;
  told.Include({clock::MakeActor(NodeId(1), 2), 300});
  const leaderless::ChangesRequest request{
      .shard = ShardId(17), .told = told, .since_ms = 5, .scan = "cell", .bytes = 9};
  const leaderless::ChangesReply reply{.changes = {{"a", "1", 7}, {"b", std::nullopt, 0}},
                                       .told = told,
                                       .seen = told,
                                       .more = true,
                                       .scan = "next"};
  const std::string asked = Encode(request), answered = Encode(reply);
  EXPECT_EQ(leaderless::DecodeChangesRequest(asked), request);
  EXPECT_EQ(leaderless::DecodeChangesReply(answered), reply);
  for (std::size_t size = 0; size < asked.size(); ++size) {
    EXPECT_FALSE(leaderless::DecodeChangesRequest(asked.substr(0, size)).has_value()) << size;
  }
  for (std::size_t size = 0; size < answered.size(); ++size) {
    EXPECT_FALSE(leaderless::DecodeChangesReply(answered.substr(0, size)).has_value()) << size;
  }
}

}  // namespace
}  // namespace coterie::node
